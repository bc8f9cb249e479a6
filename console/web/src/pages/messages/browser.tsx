import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { cli } from '../../command'
import { bytes, number } from '../../format'
import { t } from '../../i18n'
import { param, setParams } from '../../router'
import { DialogButton } from '../../ui/dialog'
import { Card } from '../../ui/layout'
import { NoMatch } from '../../ui/list'
import { Empty, Loaded, Notice } from '../../ui/status'
import { Table, type Column } from '../../ui/table'
import { Time } from '../../ui/values'
import { Export } from './export'
import { MessageLink, Source } from './message'
import { filters, pageLimits, position, SearchForm } from './search'
import { useTail } from './tail'

type Message = Schema['Message']

const maxCellChars = 48
const shorten = (text = '') => (text.length > maxCellChars ? `${text.slice(0, maxCellChars)}…` : text)
const rowKey = ({ broker, partition, offset }: Message) => `${broker}/${partition}/${offset}`

/** A message carries its RocketMQ topic name. Links use the topic name from the page URL instead. */
export const messageColumns = (topic: string) =>
  ({
    offset: { label: t('Offset'), kind: 'number', cell: (message) => <MessageLink {...message} topic={topic} /> },
    partition: { label: t('Partition'), kind: 'number', cell: (message) => message.partition },
    stored: { label: t('Stored at'), cell: (message) => <Time at={message.stored} /> },
    source: { label: t('Format'), cell: (message) => <Source {...message} /> },
    key: { label: t('Key'), kind: 'name', cell: (message) => shorten(message.keys) },
    tag: { label: t('Tag'), cell: (message) => shorten(message.tag) },
    body: { label: t('Body'), kind: 'preview', cell: (message) => <code>{message.bodyBase64 ? t('(binary)') : message.body}</code> },
  }) satisfies Record<string, Column<Message>>

interface Props {
  topic: string
  columns: Column<Message>[]
}

export function MessageBrowser({ topic, columns = Object.values(messageColumns(topic)) }: { topic: string; columns?: Column<Message>[] }) {
  return (
    <Card>
      <SearchForm />
      {param('live') ? <LiveTail topic={topic} columns={columns} /> : <Results topic={topic} columns={columns} />}
    </Card>
  )
}

function Results({ topic, columns }: Props) {
  const criteria = { ...filters(), ...position() }
  const query = { ...criteria, ...pageLimits }
  // A search runs a scan on the node, so it is not polled.
  const result = useQuery((signal) => call(api.GET('/topics/{topic}/messages', { params: { path: { topic }, query }, signal })), [query], {
    poll: false,
  })
  const filtered = Object.values(criteria).some((value) => value !== undefined)
  const empty = filtered ? <NoMatch /> : <Empty title={t('No messages yet')} command={cli('produce', [topic, 'hello'])} />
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
              <button onClick={() => setParams({ live: 1, start: '', at: '', before: '', after: '' })}>{t('Live tail')}</button>
              {page.messages.length > 0 && (
                <DialogButton label={t('Export')}>
                  <Export topic={topic} messages={page.messages} />
                </DialogButton>
              )}
              <Paging {...page} />
            </div>
          </div>
          {page.exhausted && <Notice tone="warn">{t('The search reached the scan limit. Select Older or Newer to continue.')}</Notice>}
          <Table rows={param('start') ? page.messages : page.messages.toReversed()} columns={columns} rowKey={rowKey} empty={empty} />
        </>
      )}
    </Loaded>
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

function LiveTail({ topic, columns }: Props) {
  const tail = useTail(topic, filters())
  return (
    <>
      <div class="spread toolbar">
        <small class="legend good">
          {tail.skipped ? t('The message rate is too high to display. Some messages are skipped.') : t('New messages appear at the top.')}
        </small>
        <button aria-pressed onClick={() => setParams({ live: '' })}>
          {t('Live tail')}
        </button>
      </div>
      <Loaded query={tail}>
        {(messages) => (
          <Table
            rows={messages}
            columns={columns}
            rowKey={rowKey}
            empty={<Empty title={t('Waiting for messages')} command={cli('produce', [topic, 'hello'])} />}
          />
        )}
      </Loaded>
    </>
  )
}
