import { useState } from 'preact/hooks'
import type { Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { topicName } from '../../api/names'
import { cli, curl, kcat, url } from '../../command'
import { dateTime } from '../../format'
import { t } from '../../i18n'
import { href } from '../../router'
import { Copyable } from '../../ui/copyable'
import { Dialog, DialogButton, openDialog } from '../../ui/dialog'
import { Segments } from '../../ui/form'
import { Details } from '../../ui/layout'
import { Loaded } from '../../ui/status'
import { Protocol } from '../../ui/values'
import { messagePath, readMessage, type MessageLocation } from './location'
import { Produce, Resend } from './produce'
import { headerName, headerValue, Key, protocolOf, Value } from './value'

type Message = Schema['Message']

/** writable says whether the user may produce to the message's topic. */
type Target = MessageLocation & { writable: boolean }

export const Source = (message: Message) => <Protocol name={protocolOf(message)} />

/** A click opens the message in a drawer over the list. The link target is the message's own page. */
export function MessageLink(target: Target) {
  function onClick(event: MouseEvent) {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return
    event.preventDefault()
    openDialog(
      <Dialog kind="drawer" title={t('Message in {topic}', { topic: topicName(target.topic) })}>
        <MessageView {...target} />
      </Dialog>,
    )
  }
  return (
    <a class="row-link" href={href(messagePath(target))} aria-haspopup="dialog" onClick={onClick}>
      {target.offset}
    </a>
  )
}

export function MessageView(target: Target) {
  const query = useQuery((signal) => readMessage(target, signal), messagePath(target), { poll: false })
  return (
    <Loaded query={query}>
      {(message) => (
        <>
          <MessageActions {...message} topic={target.topic} writable={target.writable} />
          <Key key={`key/${message.offsetMsgId}`} message={message} />
          <Value key={message.offsetMsgId} message={message} />
          <div class="columns">
            <div>
              <h3>{t('Metadata')}</h3>
              <Metadata {...message} />
            </div>
            <div>
              <h3>{t('Headers (properties)')}</h3>
              <Headers headers={message.record?.headers ?? []} />
            </div>
          </div>
          <ReadCommands {...target} />
        </>
      )}
    </Loaded>
  )
}

function Headers({ headers }: { headers: Schema['RecordHeader'][] }) {
  if (headers.length === 0) return <p class="muted">{t('No headers')}</p>
  return (
    <Details
      entries={headers.map((header) => [headerName(header), header.value === null ? <em class="muted">{'null'}</em> : headerValue(header)])}
    />
  )
}

function MessageActions({ writable, ...message }: Message & Target) {
  const key = message.uniqueId ?? message.keys
  const trace = key ? { key } : { key: message.offsetMsgId, topic: topicName(message.topic) }
  return (
    <div class="row">
      <a class="button" href={href(['trace'], trace)}>
        {t('Trace')}
      </a>
      {writable && (
        <>
          <DialogButton label={t('Resend')}>
            <Resend {...message} />
          </DialogButton>
          <DialogButton label={t('Edit and send')}>
            <Produce topic={message.topic} original={message} />
          </DialogButton>
        </>
      )}
      {message.record?.value !== null && (
        <a class="button" href={url([...messagePath(message), 'body'])} download>
          {t('Download value')}
        </a>
      )}
      <a class="button" href={href(messagePath(message))}>
        {t('Permalink')}
      </a>
    </div>
  )
}

function Metadata(message: Message) {
  return (
    <Details
      entries={[
        [t('Tag'), message.tag],
        [t('Partition'), message.partition],
        [t('Offset'), message.offset],
        [t('Protocol'), <Source {...message} />],
        [t('Created at'), dateTime(message.born)],
        [t('Stored at'), dateTime(message.stored)],
        [t('Producer'), message.bornHost],
        [t('Retries'), message.reconsumeTimes],
        [t('Message ID'), message.uniqueId && <code>{message.uniqueId}</code>],
        [t('Offset message ID'), <code>{message.offsetMsgId}</code>],
      ]}
    />
  )
}

function ReadCommands({ topic, partition, offset }: MessageLocation) {
  const [tool, setTool] = useState('duolog')
  const withKcat = kcat(['-C', '-t', topic, '-p', partition, '-o', offset, '-c', 1])
  const commands: Record<string, string> = {
    duolog: cli('get', [topic], { partition, offset }),
    ...(withKcat && { kcat: withKcat }),
    curl: curl('GET', url(messagePath({ topic, partition, offset }))),
  }
  return (
    <div class="field">
      <div class="spread">
        <h3>{t('Read from the command line')}</h3>
        <Segments label={t('Tool')} value={tool} onChange={setTool} options={{ duolog: 'duolog', kcat: 'kcat', curl: 'curl' }} />
      </div>
      <Copyable text={commands[tool] ?? ''} />
    </div>
  )
}
