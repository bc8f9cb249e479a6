import { useState } from 'preact/hooks'
import type { Schema } from '../../api/client'
import { useSubmit } from '../../api/hooks'
import { t } from '../../i18n'
import { closeDialog, Dialog } from '../../ui/dialog'
import { Select } from '../../ui/form'
import { Failure } from '../../ui/status'
import { readMessage } from './location'

type Message = Schema['Message']

/** Spreadsheets evaluate a cell that starts like a formula, even if quoted. A leading apostrophe prevents that. */
function csvCell(value: string | number | object = '') {
  const text = typeof value === 'object' ? JSON.stringify(value) : String(value)
  return `"${/^(\s*[=+\-@＝＋－＠]|[\t\r\n])/.test(text) ? "'" : ''}${text.replaceAll('"', '""')}"`
}

function csv(messages: Message[]) {
  const columns = ['topic', 'partition', 'offset', 'stored', 'keys', 'tag', 'properties', 'body', 'bodyBase64'] as const
  const rows = [columns, ...messages.map((message) => columns.map((column) => csvCell(message[column])))]
  return '\uFEFF' + rows.map((row) => row.join(',') + '\r\n').join('') // Excel needs the byte-order mark to read UTF-8
}

function download(name: string, content: string) {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }))
  link.download = name
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000) // the browser reads the blob after this function returns
}

export function Export({ topic, messages }: { topic: string; messages: Message[] }) {
  const [format, setFormat] = useState('json')
  const { busy, error, onSubmit } = useSubmit(async () => {
    const whole = []
    for (const message of messages) whole.push(message.cutFrom ? await readMessage(message) : message)
    download(`${topic}.${format}`, format === 'csv' ? csv(whole) : JSON.stringify(whole, null, 2))
    closeDialog()
  })
  return (
    <Dialog title={t('Export')}>
      <form class="stack" onSubmit={onSubmit}>
        <p>{t('The file contains the messages on this page, with full bodies.')}</p>
        <Select<string> label={t('Format')} value={format} onChange={setFormat} options={{ json: 'JSON', csv: 'CSV' }} />
        <Failure error={error} />
        <div class="row end">
          <button type="submit" class="primary" aria-busy={busy}>
            {t('Download')}
          </button>
        </div>
      </form>
    </Dialog>
  )
}
