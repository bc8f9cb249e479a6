import { useState } from 'preact/hooks'
import { curl, url } from '../../command'
import { t } from '../../i18n'
import { Copyable } from '../../ui/copyable'
import { Dialog } from '../../ui/dialog'
import { Checkbox, Select } from '../../ui/form'
import { selection } from './search'

/** The browser writes the node's response straight to a file, so the size of an export is not limited. */
export function Export({ topic, hasSchemas }: { topic: string; hasSchemas: boolean }) {
  const [format, setFormat] = useState<'jsonl' | 'csv'>('jsonl')
  const [decode, setDecode] = useState(hasSchemas)
  const [includeUndecodable, setIncludeUndecodable] = useState(true)
  const selected = selection()
  const filtersDecoded = selected.where !== undefined || selected.search !== undefined
  const decoding = (decode || filtersDecoded) && { decode: 'json', undecodable: includeUndecodable ? undefined : 'skip' }
  const criteria = Object.entries({ ...selected, ...decoding, format }).filter(([, value]) => value !== undefined)
  const address = url(['topics', topic, 'export'], Object.fromEntries(criteria.map(([name, value]) => [name, String(value)])))
  const hints = {
    jsonl: t('An exact copy, which duolog produce --input json can read.'),
    csv: t('For spreadsheets. A value that looks like a formula gets a leading apostrophe.'),
  }
  return (
    <Dialog title={t('Export')}>
      <p>{t('The file contains all messages that match the search, ordered by partition and offset.')}</p>
      <Select label={t('Format')} hint={hints[format]} value={format} onChange={setFormat} options={{ jsonl: 'JSON Lines', csv: 'CSV' }} />
      {!filtersDecoded && <Checkbox label={t('Add keys and values as decoded by their schemas')} value={decode} onChange={setDecode} />}
      {decoding && (
        <Checkbox
          label={t('Include messages that cannot be decoded, with the reason')}
          value={includeUndecodable}
          onChange={setIncludeUndecodable}
        />
      )}
      <div class="field">
        <small>{t('Equivalent command')}</small>
        <Copyable text={`${curl('GET', address)} --fail --remote-name --remote-header-name`} />
      </div>
      <div class="row end">
        <a class="button primary" href={address} download>
          {t('Download')}
        </a>
      </div>
    </Dialog>
  )
}
