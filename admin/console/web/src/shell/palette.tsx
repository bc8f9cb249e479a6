import { useLayoutEffect, useState } from 'preact/hooks'
import { api, call } from '../api/client'
import { useQuery } from '../api/hooks'
import { t } from '../i18n'
import { href } from '../router'
import { closeDialog, Dialog, openDialog } from '../ui/dialog'
import { Icon, type IconName } from '../ui/icon'
import { Failure } from '../ui/status'
import { sections } from './sections'

interface Destination {
  icon: IconName
  kind: string
  label: string
  alias?: string
  to: string
}

function onShortcut(event: KeyboardEvent) {
  if (event.key !== 'k' || !(event.ctrlKey || event.metaKey) || document.querySelector('dialog')) return
  event.preventDefault()
  openDialog(<Palette />)
}

export function PaletteButton() {
  useLayoutEffect(() => {
    addEventListener('keydown', onShortcut)
    return () => removeEventListener('keydown', onShortcut)
  }, [])
  return (
    <button class="palette-button" onClick={() => openDialog(<Palette />)}>
      <Icon name="search" />
      {t('Go to…')}
      <kbd>{navigator.userAgent.includes('Mac') ? '⌘ K' : 'Ctrl K'}</kbd>
    </button>
  )
}

async function find(search: string, signal: AbortSignal): Promise<Destination[]> {
  if (!search) return []
  const request = { params: { query: { search, limit: 5 } }, signal }
  const [topics, groups] = await Promise.all([call(api.GET('/topics', request)), call(api.GET('/groups', request))])
  return [
    ...topics.items.map(({ name, alias }): Destination => ({
      icon: 'topics',
      kind: t('Topic'),
      label: name,
      alias,
      to: href(['topics', name]),
    })),
    ...groups.items.map(({ group }): Destination => ({ icon: 'groups', kind: t('Group'), label: group, to: href(['groups', group]) })),
    { icon: 'trace', kind: t('Trace'), label: search, to: href(['trace'], { key: search }) },
  ]
}

function Palette() {
  const [{ search, selected }, setState] = useState({ search: '', selected: 0 })
  const found = useQuery((signal) => find(search, signal), [search], { poll: false })
  const pages = sections().map(({ name, label }): Destination => ({ icon: name, kind: '', label, to: href([name]) }))
  const options = [...pages, ...(found.data ?? [])].filter(({ label, alias = '' }) =>
    `${label} ${alias}`.toLowerCase().includes(search.toLowerCase()),
  )

  function go({ to }: Destination) {
    closeDialog()
    location.hash = to
  }

  function onKeyDown(event: KeyboardEvent) {
    if (event.isComposing || options.length === 0) return // Chinese input methods use the same keys
    const step = { ArrowDown: 1, ArrowUp: options.length - 1 }[event.key]
    if (step !== undefined) setState({ search, selected: (selected + step) % options.length })
    else if (event.key === 'Enter' && options[selected]) go(options[selected])
    else return
    event.preventDefault()
  }

  const prompt = t('Page, topic, group or message key')
  return (
    <Dialog title={t('Go to…')}>
      <input
        role="combobox"
        aria-label={prompt}
        placeholder={prompt}
        aria-expanded
        aria-controls="destinations"
        aria-activedescendant={`destination-${selected}`}
        value={search}
        onInput={(event) => setState({ search: event.currentTarget.value, selected: 0 })}
        onKeyDown={onKeyDown}
      />
      <Failure error={found.error} />
      <div id="destinations" role="listbox" aria-label={t('Go to…')} aria-busy={found.loading}>
        {options.map((option, i) => (
          <div key={option.to} id={`destination-${i}`} role="option" aria-selected={i === selected} onClick={() => go(option)}>
            <Icon name={option.icon} />
            {option.label}
            <small>{option.kind}</small>
          </div>
        ))}
      </div>
    </Dialog>
  )
}
