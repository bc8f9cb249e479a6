// Keys, values and headers as their producer wrote them, which is the record and not RocketMQ's view of it.
import { useMemo, useState } from 'preact/hooks'
import type { Schema } from '../../api/client'
import { typeNames } from '../../api/registry'
import { bytes } from '../../format'
import { t } from '../../i18n'
import { param } from '../../router'
import { Select } from '../../ui/form'
import { Badge } from '../../ui/values'
import { asDecoder, decode, fieldBytes, hexDump, jsonTokens, type Decoder, type Field } from './decode'

type Message = Schema['Message']

/** Only messages in RocketMQ format have a born host. The CLI and the HTTP API also write that format. */
export const isRocketMQ = (message: Message) => message.bornHost !== undefined

/** The node adds this header to every message of an MQTT client. */
export const mqttPublisher = 'mqtt.client.id'

export function protocolOf(message: Message) {
  if (isRocketMQ(message)) return 'rocketmq'
  return message.record?.headers?.some(({ key }) => key === mqttPublisher) ? 'mqtt' : 'kafka'
}

/** A RocketMQ message with several keys has no record key. */
export const keyOf = (message: Message): Field => ({
  text: message.record?.key ?? (isRocketMQ(message) ? (message.keys ?? null) : null),
  encoding: message.record?.keyEncoding,
  decoded: message.decoded?.key,
})

export const valueOf = ({ record, decoded }: Message): Field => ({
  text: record?.value ?? null,
  encoding: record?.valueEncoding,
  decoded: decoded?.value,
})

/** The URL holds the decoders of the list, which are also the defaults of an open message. */
export const chosenDecoder = (name: 'keyAs' | 'valueAs') => asDecoder(param(name))

export function DecoderSelect(props: { label: string; value: Decoder | ''; onChange: (decoder: Decoder | '') => void }) {
  return (
    <div class="inline">
      <Select
        {...props}
        options={{
          '': t('Auto'),
          text: t('Text'),
          json: 'JSON',
          hex: t('Hex'),
          base64: 'Base64',
          integer: t('Integer'),
          float: t('Float'),
          uuid: 'UUID',
          protobuf: 'Protobuf',
          gb18030: 'GB18030 (GBK)',
          utf16: 'UTF-16',
        }}
      />
    </div>
  )
}

export const Tombstone = () => <Badge tone="warn">{t('Tombstone')}</Badge>

/** preview returns a field as one line. Data that the decoder rejects is shown as with Auto. */
export function preview(field: Field, decoder: Decoder | '' = '') {
  if (field.text === null) return ''
  const { data } = fieldBytes(field)
  return (
    (decoder && decode(data, decoder)) ||
    field.decoded?.text ||
    (field.encoding ? `0x${decode(data, 'hex')!.replaceAll(' ', '')}` : field.text)
  )
}

export function Key({ message }: { message: Message }) {
  const field = keyOf(message)
  return field.text !== null && <Decoded title={t('Key')} label={t('Key as')} field={field} initial={chosenDecoder('keyAs')} />
}

export function Value({ message }: { message: Message }) {
  const field = valueOf(message)
  if (field.text !== null)
    return <Decoded title={t('Value')} label={t('Value as')} field={field} initial={chosenDecoder('valueAs')} cutFrom={message.cutFrom} />
  return (
    <div class="field">
      <h3>{t('Value')}</h3>
      <p>
        <Tombstone /> <span class="muted">{t('The value is null. In a compacted topic, this deletes the key.')}</span>
      </p>
    </div>
  )
}

interface DecodedProps {
  title: string
  label: string
  field: Field
  initial: Decoder | ''
  cutFrom?: number
}

function Decoded({ title, label, field, initial, cutFrom }: DecodedProps) {
  const [chosen, setChosen] = useState(initial)
  const { decoded } = field
  const bySchema = chosen === '' && decoded?.text !== undefined
  const { data, size, view, text, failed } = useMemo(() => {
    const shown = bySchema ? { text: decoded.text! } : field
    const { data, size } = fieldBytes(shown)
    const failed = chosen !== '' && decode(data, chosen) === undefined
    const view = (!failed && chosen) || ('encoding' in shown && shown.encoding ? 'hex' : decode(data, 'json') ? 'json' : 'text')
    return {
      data,
      size: (bySchema ? decoded.cutFrom : cutFrom) ?? size,
      view,
      failed,
      text: view === 'hex' ? hexDump(data) : decode(data, view)!,
    }
  }, [field.text, field.encoding, decoded?.text, chosen])
  return (
    <section class="field" aria-label={title}>
      <div class="spread">
        <div class="row">
          <h3>{title}</h3>
          <small>
            {bySchema
              ? t('{type}, schema {id}', { type: typeNames[decoded.schemaType!], id: decoded.schemaId ?? decoded.schemaGuid! })
              : bytes(size)}
          </small>
        </div>
        <DecoderSelect label={label} value={chosen} onChange={setChosen} />
      </div>
      {failed && <small role="status">{t('This decoder cannot read the data.')}</small>}
      {chosen === '' && decoded?.error && <small role="status">{decoded.error}</small>}
      <pre class={`body ${view}`} tabIndex={0}>
        {view === 'json'
          ? jsonTokens(text)?.map((token) => (token.kind ? <span class={token.kind}>{token.text}</span> : token.text))
          : text}
      </pre>
      {data.length < size && <small>{t('Only the first {size} are shown.', { size: bytes(data.length) })}</small>}
    </section>
  )
}

export const headerName = ({ key, keyEncoding }: Schema['RecordHeader']) => preview({ text: key, encoding: keyEncoding })
export const headerValue = ({ value, valueEncoding }: Schema['RecordHeader']) => preview({ text: value, encoding: valueEncoding })
