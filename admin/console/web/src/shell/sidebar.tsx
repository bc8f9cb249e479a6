import { useLayoutEffect, useState } from 'preact/hooks'
import type { Schema } from '../api/client'
import { userName } from '../command'
import { t } from '../i18n'
import { language, theme } from '../preferences'
import { href, route } from '../router'
import { useStore } from '../store'
import { Dialog, DialogButton } from '../ui/dialog'
import { Select } from '../ui/form'
import { Icon } from '../ui/icon'
import { Login, Logout } from './login'
import { PaletteButton } from './palette'
import { sections } from './sections'

export const Brand = () => (
  <a class="brand" href={href([])}>
    <img src="assets/icon.svg" alt="" width={28} height={28} />
    {'duolog'}
  </a>
)

export function Preferences() {
  return (
    <div class="pair">
      <Select
        label={t('Language')}
        value={language.value}
        onChange={(value) => language.set(value)}
        options={{ en: 'English', 'zh-CN': '中文' }}
      />
      <Select
        label={t('Theme')}
        value={useStore(theme)}
        onChange={(value) => theme.set(value)}
        options={{ system: t('Auto'), light: t('Light'), dark: t('Dark') }}
      />
    </div>
  )
}

/** On a phone, the sidebar is a top bar with a collapsible menu. */
export function Sidebar({ active, current }: { active: string; current: Schema['Session'] }) {
  const [open, setOpen] = useState(false)
  useLayoutEffect(() => setOpen(false), [route.value])
  return (
    <header class="sidebar">
      <div class="spread">
        <Brand />
        <button class="plain menu-toggle" aria-label={t('Menu')} aria-expanded={open} onClick={() => setOpen(!open)}>
          <Icon name={open ? 'close' : 'menu'} />
        </button>
      </div>
      <div class={open ? 'menu open' : 'menu'}>
        <PaletteButton />
        <nav aria-label={t('Pages')}>
          {sections().map(({ name, label }) => (
            <a key={name} href={href([name])} aria-current={name === active && 'page'}>
              <Icon name={name} />
              {label}
            </a>
          ))}
        </nav>
        {current.loggedIn && <Logout user={userName(current.principal)} />}
        {!current.loggedIn && current.permissions && (
          <DialogButton label={t('Log in')}>
            <Dialog title={t('Log in')}>
              <Login />
            </Dialog>
          </DialogButton>
        )}
        <Preferences />
        <small>
          {t('Node {id}', { id: current.node })} · {current.version}
        </small>
      </div>
    </header>
  )
}
