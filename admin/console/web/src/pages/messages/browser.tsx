import type { ComponentChildren } from 'preact'
import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { cli } from '../../command'
import { bytes, number } from '../../format'
import { t } from '../../i18n'
import { href, param, setParams } from '../../router'
import { DialogButton } from '../../ui/dialog'
import { Card } from '../../ui/layout'
import { NoMatch } from '../../ui/list'
import { Empty, Loaded, Notice } from '../../ui/status'
import { Table, type Column } from '../../ui/table'
import { Time } from '../../ui/values'
import { Export } from './export'
import { messagePath } from './location'
import { MessageLink, Source } from './message'
import { filters, pageLimits, pageQuery, SearchForm } from './search'
import { useTail } from './tail'
import { chosenDecoder, DecoderSelect, keyOf, preview, Tombstone, valueOf } from './value'

type Message = Schema['Message']

const maxCellChars = 48
const shorten = (text = '') => (text.length > maxCellChars ? `${text.slice(0, maxCellChars)}…` : text)
const rowKey = ({ broker, partition, offset }: Message) => `${broker}/${partition}/${offset}`

function valueCell(message: Message) {
  const value = valueOf(message)
  if (value.text === '') return <span class="muted">{t('Empty')}</span>
  return value.text === null ? <Tombstone /> : <code>{preview(value, chosenDecoder('valueAs'))}</code>
}

/** A message carries its RocketMQ topic name. Links use the topic name from the page URL instead. */
export const messageColumns = (topic: string, writable: boolean) =>
  ({
    offset: { label: t('Offset'), kind: 'number', cell: (message) => <MessageLink {...message} topic={topic} writable={writable} /> },
    partition: { label: t('Partition'), kind: 'number', cell: (message) => message.partition },
    stored: { label: t('Stored at'), cell: (message) => <Time at={message.stored} /> },
    source: { label: t('Protocol'), cell: (message) => <Source {...message} /> },
    key: { label: t('Key'), kind: 'name', cell: (message) => shorten(preview(keyOf(message), chosenDecoder('keyAs'))) },
    tag: { label: t('Tag'), cell: (message) => shorten(message.tag) },
    value: { label: t('Value'), kind: 'preview', cell: valueCell },
  }) satisfies Record<string, Column<Message>>

interface Props {
  topic: string
  /** Whether the user may produce to the topic. */
  writable: boolean
  columns: Column<Message>[]
  /** More buttons for the toolbar. */
  tools?: ComponentChildren
}

export function MessageBrowser({ topic, writable = false, ...rest }: Partial<Props> & { topic: string }) {
  const props = { topic, writable, columns: Object.values(messageColumns(topic, writable)), ...rest }
  return (
    <Card>
      <SearchForm />
      {param('live') ? <LiveTail {...props} /> : <Results {...props} />}
    </Card>
  )
}

const Decoders = () => (
  <>
    <DecoderSelect label={t('Key as')} value={chosenDecoder('keyAs')} onChange={(keyAs) => setParams({ keyAs })} />
    <DecoderSelect label={t('Value as')} value={chosenDecoder('valueAs')} onChange={(valueAs) => setParams({ valueAs })} />
  </>
)

const produceCommand = (topic: string, writable: boolean) => (writable ? cli('produce', [topic, 'hello']) : undefined)

function Results({ topic, writable, columns, tools }: Props) {
  const criteria = pageQuery()
  const query = { ...criteria, ...pageLimits }
  // A search runs a scan on the node, so it is not polled.
  const result = useQuery((signal) => call(api.GET('/topics/{topic}/messages', { params: { path: { topic }, query }, signal })), [query], {
    poll: false,
  })
  const filtered = Object.values(criteria).some((value) => value !== undefined)
  const empty = filtered ? <NoMatch /> : <Empty title={t('No messages yet')} command={produceCommand(topic, writable)} />
  return (
    <Loaded query={result}>
      {(page) => (
        <>
          <div class="spread toolbar">
            <small>
              {t('Found: {found} · Scanned: {scanned} ({size})', {
                found: page.messages.length,
                scanned: number(page.scanned),
                size: bytes(page.scannedBytes),
              })}
            </small>
            <div class="row">
              <Decoders />
              {tools}
              <button onClick={() => setParams({ live: 1, start: '', at: '', until: '', before: '', after: '' })}>{t('Live tail')}</button>
              {(page.messages.length > 0 || page.exhausted) && (
                <DialogButton label={t('Export')}>
                  <Export topic={topic} hasSchemas={page.messages.some((message) => message.decoded)} />
                </DialogButton>
              )}
              <Paging {...page} />
            </div>
          </div>
          {page.exhausted && <Notice tone="warn">{t('The search reached the scan limit. Select Older or Newer to continue.')}</Notice>}
          <Undecodable topic={topic} count={page.undecodable} first={page.firstUndecodable} />
          <Table rows={param('start') ? page.messages : page.messages.toReversed()} columns={columns} rowKey={rowKey} empty={empty} />
        </>
      )}
    </Loaded>
  )
}

function Undecodable({ topic, count, first }: { topic: string; count?: number; first: Schema['MessagePage']['firstUndecodable'] }) {
  if (!count || !first) return null
  return (
    <Notice tone="warn">
      {t('Messages that were skipped because they cannot be decoded: {count}.', { count: number(count) })}
      <p>
        <a href={href(messagePath({ topic, ...first }))}>{t('Partition {partition}, offset {offset}', first)}</a>: {first.reason}
      </p>
    </Notice>
  )
}

function Paging({ previous, next, more }: Schema['MessagePage']) {
  const readForward = param('after') !== '' || param('start') !== ''
  const hasNewer = next !== '' && (param('before') !== '' || (readForward && more))
  return (
    <>
      <button disabled={!previous} onClick={() => setParams({ before: previous, after: '' })}>
        {t('Older')}
      </button>
      <button disabled={!hasNewer} onClick={() => setParams({ after: next, before: '' })}>
        {t('Newer')}
      </button>
    </>
  )
}

function LiveTail({ topic, writable, columns }: Props) {
  const tail = useTail(topic, filters())
  return (
    <>
      <div class="spread toolbar">
        <small class="legend good">
          {tail.skipped ? t('The message rate is too high to display. Some messages are skipped.') : t('New messages appear at the top.')}
        </small>
        <div class="row">
          <Decoders />
          <button aria-pressed onClick={() => setParams({ live: '' })}>
            {t('Live tail')}
          </button>
        </div>
      </div>
      <Undecodable topic={topic} count={tail.undecodable} first={tail.firstUndecodable} />
      <Loaded query={tail}>
        {(messages) => (
          <Table
            rows={messages}
            columns={columns}
            rowKey={rowKey}
            empty={<Empty title={t('Waiting for messages')} command={produceCommand(topic, writable)} />}
          />
        )}
      </Loaded>
    </>
  )
}
