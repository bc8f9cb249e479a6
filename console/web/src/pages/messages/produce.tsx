import { useState } from 'preact/hooks'
import { api, call, type Schema } from '../../api/client'
import { assignments, cli, curl, url } from '../../command'
import { optionalNumber, second } from '../../format'
import { t } from '../../i18n'
import { Action } from '../../ui/action'
import { Checkbox, Input, Pairs, TextArea, useForm } from '../../ui/form'
import { toast } from '../../ui/toast'
import { messagePath, type MessageLocation } from './location'

/** These properties are specific to one delivery. A copy that kept them would be delayed again, or dropped as a duplicate. */
const systemProperty =
  /^(KEYS|TAGS|UNIQ_KEY|WAIT|DELAY|CLUSTER|MSG_REGION|TRACE_ON|PGROUP|TRAN_MSG|ORIGIN_MESSAGE_ID|RETRY_TOPIC|(MAX_)?RECONSUME_TIMES?|(MIN|MAX)_OFFSET|(TIMER|REAL|DLQ|TRANSACTION)_.*|__STARTDELIVERTIME)$/

const stored = ({ partition, offset }: Schema['Sent']) =>
  toast(t('Stored in partition {partition} at offset {offset}.', { partition, offset }))

export function Produce({ topic, original }: { topic: string; original?: Schema['Message'] }) {
  const { form, bind } = useForm({
    key: original?.keys ?? '',
    tag: original?.tag ?? '',
    body: original?.bodyBase64 ?? original?.body ?? '',
    base64: original?.bodyBase64 !== undefined,
    headers: Object.entries(original?.properties ?? {}).filter(([name]) => !systemProperty.test(name)),
    partition: '',
    delay: '',
  })
  const message: Schema['NewMessage'] = {
    ...(form.base64 ? { bodyBase64: form.body } : { body: form.body }),
    key: form.key || undefined,
    tag: form.tag || undefined,
    headers: Object.fromEntries(form.headers),
    partition: optionalNumber(form.partition),
    delayMs: Number(form.delay) * second || undefined,
  }
  const body = { messages: [message] }
  const flags = {
    key: form.key,
    tag: form.tag,
    header: assignments(message.headers),
    partition: form.partition,
    delay: form.delay && `${form.delay}s`,
  }
  return (
    <Action
      title={t('Produce to {topic}', { topic })}
      label={t('Send')}
      command={form.base64 ? curl('POST', url(['topics', topic, 'messages']), body) : cli('produce', [topic, form.body], flags)}
      run={() => call(api.POST('/topics/{topic}/messages', { params: { path: { topic } }, body }))}
      done={(sent) => (message.delayMs ? toast(t('The message is scheduled.')) : sent.forEach(stored))}
    >
      <div class="pair">
        <Input label={t('Key')} {...bind('key')} />
        <Input label={t('Tag')} {...bind('tag')} />
      </div>
      <TextArea label={t('Body')} {...bind('body')} />
      <Checkbox label={t('The body is Base64-encoded binary data')} {...bind('base64')} />
      <Pairs label={t('Headers (properties)')} {...bind('headers')} />
      <div class="pair">
        <Input label={t('Partition')} type="number" min={0} placeholder={t('By key')} {...bind('partition')} />
        <Input label={t('Delay in seconds')} type="number" min={0} placeholder="0" {...bind('delay')} />
      </div>
    </Action>
  )
}

export function Resend({ topic, partition, offset }: MessageLocation) {
  const [to, setTo] = useState(topic)
  const path = { topic, partition, offset }
  return (
    <Action
      title={t('Resend')}
      label={t('Send')}
      command={curl('POST', url([...messagePath(path), 'resend'], { to }))}
      run={() => call(api.POST('/topics/{topic}/messages/{partition}/{offset}/resend', { params: { path, query: { to } } }))}
      done={stored}
    >
      <Input
        label={t('Topic')}
        hint={t('Every group that consumes this topic will receive the copy.')}
        required
        value={to}
        onChange={setTo}
      />
    </Action>
  )
}
