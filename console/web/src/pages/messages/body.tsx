import { useMemo, useState } from 'preact/hooks'
import type { Schema } from '../../api/client'
import { bytes } from '../../format'
import { t } from '../../i18n'
import { Segments } from '../../ui/form'
import { bodyPrefix, hexDump, jsonTokens } from './decode'

export function Body({ message }: { message: Schema['Message'] }) {
  const { data, size } = useMemo(() => bodyPrefix(message), [message])
  const text = new TextDecoder().decode(data)
  const json = useMemo(() => jsonTokens(text), [text])
  const [view, setView] = useState(message.bodyBase64 ? 'hex' : json ? 'json' : 'text')
  return (
    <div class="field">
      <div class="spread">
        <div class="row">
          <h3>{t('Body')}</h3>
          <small>{bytes(size)}</small>
        </div>
        <Segments
          label={t('Show')}
          value={view}
          onChange={setView}
          options={{ ...(json && { json: 'JSON' }), text: t('Text'), hex: t('Hex') }}
        />
      </div>
      <pre class={`body ${view}`} tabIndex={0}>
        {view === 'json' && json?.map((token) => (token.kind ? <span class={token.kind}>{token.text}</span> : token.text))}
        {view === 'text' && text}
        {view === 'hex' && hexDump(data)}
      </pre>
      {data.length < size && <small>{t('Only the first {size} are shown.', { size: bytes(data.length) })}</small>}
    </div>
  )
}
