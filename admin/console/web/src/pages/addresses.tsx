import { session, type Schema } from '../api/client'
import { t } from '../i18n'
import { Copyable } from '../ui/copyable'
import { Card } from '../ui/layout'
import { Badge } from '../ui/values'

type Address = Schema['ClientAddress']

/** clientSetting returns an address in the form that clients of its service take. */
function clientSetting({ service, address, tls, webSocket }: Address) {
  const scheme = { kafka: '', nameServer: '', grpc: '', mqtt: webSocket ? 'ws' : 'mqtt', registry: 'http' }[service]
  return scheme ? `${scheme}${tls ? 's' : ''}://${address}` : address
}

export function Addresses() {
  const label = ({ service, webSocket }: Address) =>
    ({
      kafka: t('Kafka bootstrap server'),
      nameServer: t('RocketMQ name server'),
      grpc: t('RocketMQ gRPC endpoint'),
      mqtt: webSocket ? t('MQTT over WebSocket') : t('MQTT broker'),
      registry: t('Schema registry URL'),
    })[service]
  return (
    <Card title={t('Connect a client')}>
      <div class="columns padded">
        {session.value?.addresses?.map((each) => (
          <div key={`${each.service}/${each.listener}`} class="field" role="group" aria-label={label(each)}>
            <div class="row">
              <small>{`${label(each)} · ${each.listener}`}</small>
              {each.tls && <Badge tone="good">{'TLS'}</Badge>}
              {each.sasl && <Badge tone="accent">{each.service === 'kafka' ? 'SASL' : t('Login required')}</Badge>}
            </div>
            <Copyable text={clientSetting(each)} />
          </div>
        ))}
      </div>
    </Card>
  )
}
