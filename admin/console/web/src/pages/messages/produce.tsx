import { useLayoutEffect, useState } from 'preact/hooks'
import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { topicName } from '../../api/names'
import { listSubjects, subjectRole } from '../../api/registry'
import { assignments, cli, curl, url } from '../../command'
import { optionalNumber, second } from '../../format'
import { t } from '../../i18n'
import { Action } from '../../ui/action'
import { Input, Pairs, Select, TextArea, useForm, type Pair } from '../../ui/form'
import { toast } from '../../ui/toast'
import type { Field } from './decode'
import { draftOf, isById, SchemaEditor, withType, type Draft } from './editor'
import { messagePath, type MessageLocation } from './location'
import { headerName, headerValue, isRocketMQ, keyOf, mqttPublisher, valueOf } from './value'

/** These properties are specific to one delivery. A copy that kept them would be delayed again, or dropped as a duplicate. */
const systemProperty =
  /^(KEYS|TAGS|UNIQ_KEY|WAIT|DELAY|CLUSTER|MSG_REGION|TRACE_ON|PGROUP|TRAN_MSG|ORIGIN_MESSAGE_ID|RETRY_TOPIC|(MAX_)?RECONSUME_TIMES?|(MIN|MAX)_OFFSET|(TIMER|REAL|DLQ|TRANSACTION)_.*|__STARTDELIVERTIME)$/

const stored = ({ partition, offset }: Schema['Sent']) =>
  toast(t('Stored in partition {partition} at offset {offset}.', { partition, offset }))

/** Binary and null headers cannot be typed, so a header that was not edited is sent as it was read. */
function recordHeader([key, value]: Pair, originals: Schema['RecordHeader'][]) {
  return originals.find((header) => headerName(header) === key && headerValue(header) === value) ?? { key, value }
}

/** encode returns a key or value for a request. Decoded data that was not edited is sent as it was read, byte for byte. */
function encode(draft: Draft, initial: Draft, original?: Field): Field & { schema?: Schema['SchemaRef'] } {
  if (draft.type === 'tombstone') return { text: null }
  if (draft.type !== 'schema') return { text: draft.text, encoding: draft.type === 'base64' ? 'base64' : undefined }
  if (original && JSON.stringify(draft) === JSON.stringify(initial)) return original
  return { text: draft.text, schema: draft.schema }
}

const schemaFlag = (schema?: Schema['SchemaRef']) =>
  schema && `${schema.subject}@${schema.version ?? 'latest'}${schema.message ? `#${schema.message}` : ''}`

export function Produce({ topic, original }: { topic: string; original?: Schema['Message'] }) {
  const fromKafka = original !== undefined && !isRocketMQ(original)
  const read = { key: original && keyOf(original), value: original && valueOf(original) }
  const initial = { key: draftOf(topic, 'key', read.key), value: draftOf(topic, 'value', read.value) }
  const headers = (original?.record?.headers ?? []).filter(({ key }) =>
    fromKafka ? key !== mqttPublisher : !systemProperty.test(key ?? ''),
  )
  const { form, bind, setForm } = useForm({
    key: initial.key,
    value: read.value?.text === null ? { ...initial.value, type: 'tombstone' as const } : initial.value,
    tag: fromKafka ? '' : (original?.tag ?? ''),
    headers: headers.map((header): Pair => [headerName(header), headerValue(header)]),
    partition: '',
    delay: '',
  })

  // A new message starts with the topic's schemas. Without the registry, the form offers the other types.
  const listing = useQuery(listSubjects, [], { poll: false })
  const subjects = listing.data ?? []
  useLayoutEffect(() => {
    const start = (draft: Draft, role: 'key' | 'value') =>
      draft.type === 'text' && draft.text === '' && subjects.some((subject) => subjectRole(subject, topic) === role)
        ? withType(draft, 'schema', subjects, topic, role)
        : draft
    if (!original) setForm((old) => ({ ...old, key: start(old.key, 'key'), value: start(old.value, 'value') }))
  }, [listing.data])

  const key = encode(form.key, initial.key, read.key)
  const value = encode(form.value, initial.value, read.value)
  // Only a record can hold a null value, a binary key or repeated headers, and only a message can be delayed.
  const asRecord = fromKafka || value.text === null || key.encoding !== undefined
  const delayable = !asRecord && !key.schema
  const record: Schema['Record'] = {
    key: key.text || (read.key?.text === '' ? '' : null),
    keyEncoding: key.encoding,
    value: value.text,
    valueEncoding: value.encoding,
    headers: [...form.headers.map((pair) => recordHeader(pair, headers)), ...(form.tag ? [{ key: 'TAGS', value: form.tag }] : [])],
  }
  const plain: Schema['NewMessage'] = {
    ...(value.encoding ? { bodyBase64: value.text ?? '' } : { body: value.text ?? '' }),
    key: key.text || undefined,
    tag: form.tag || undefined,
    headers: Object.fromEntries(form.headers),
    delayMs: (delayable && Number(form.delay) * second) || undefined,
  }
  const message: Schema['NewMessage'] = { ...(asRecord ? { record } : plain), partition: optionalNumber(form.partition) }
  const body = { messages: [message], keySchema: key.schema, valueSchema: value.schema }
  const flags = {
    key: form.key.text,
    tag: form.tag,
    header: assignments(plain.headers),
    partition: form.partition,
    delay: delayable && form.delay && `${form.delay}s`,
    'key-schema': schemaFlag(key.schema),
    'value-schema': schemaFlag(value.schema),
  }
  const needsCurl = asRecord || value.encoding || [key.schema, value.schema].some((schema) => schema && isById(schema))

  function part(role: 'key' | 'value') {
    const { value: draft, onChange } = bind(role)
    const copied = initial[role].type === 'schema' ? initial[role].schema : undefined
    const types: [Draft['type'], string][] = [
      ['text', t('Text')],
      ['base64', t('Binary (Base64)')],
    ]
    if (copied || subjects.length > 0) types.push(['schema', t('JSON with a schema')])
    if (role === 'value') types.push(['tombstone', t('Tombstone')])
    return {
      type: {
        options: types,
        value: draft.type,
        onChange: (type: Draft['type']) => onChange(withType(draft, type, subjects, topic, role)),
      },
      text: { value: draft.text, onChange: (text: string) => onChange({ ...draft, text }) },
      schema: { subjects, original: copied, value: draft, onChange },
    }
  }
  const [keyPart, valuePart] = [part('key'), part('value')]
  return (
    <Action
      title={t('Produce to {topic}', { topic: topicName(topic) })}
      label={t('Send')}
      command={needsCurl ? curl('POST', url(['topics', topic, 'messages']), body) : cli('produce', [topic, form.value.text], flags)}
      run={() => call(api.POST('/topics/{topic}/messages', { params: { path: { topic } }, body }))}
      done={(sent) => (message.delayMs ? toast(t('The message is scheduled.')) : sent.forEach(stored))}
    >
      <div class="pair">
        {form.key.type !== 'schema' && <Input label={t('Key')} required={value.text === null} {...keyPart.text} />}
        <Select label={t('Key type')} {...keyPart.type} />
      </div>
      {form.key.type === 'schema' && <SchemaEditor label={t('Key')} {...keyPart.schema} />}
      <Select
        label={t('Value type')}
        hint={value.text === null ? t('The value is null. In a compacted topic, this deletes the key.') : undefined}
        {...valuePart.type}
      />
      {form.value.type === 'schema' && <SchemaEditor label={t('Value')} {...valuePart.schema} />}
      {(form.value.type === 'text' || form.value.type === 'base64') && <TextArea label={t('Value')} {...valuePart.text} />}
      <Pairs label={t('Headers (properties)')} {...bind('headers')} />
      <div class="pair">
        {!fromKafka && <Input label={t('Tag')} {...bind('tag')} />}
        <Input label={t('Partition')} type="number" min={0} placeholder={t('By key')} {...bind('partition')} />
        {delayable && <Input label={t('Delay in seconds')} type="number" min={0} placeholder="0" {...bind('delay')} />}
      </div>
    </Action>
  )
}

export function Resend({ topic, partition, offset }: MessageLocation) {
  const [to, setTo] = useState(topicName(topic))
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
