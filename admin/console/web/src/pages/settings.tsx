import { canOnCluster } from '../access'
import { api, call, session } from '../api/client'
import { useQuery } from '../api/hooks'
import { assignments, cli } from '../command'
import { t } from '../i18n'
import { param, setParams } from '../router'
import { Configs, type ConfigChange } from '../ui/configs'
import { Select } from '../ui/form'
import { Page } from '../ui/layout'

/** The sections of the configuration reference. */
const sections = () => ({
  Node: t('Node'),
  Listeners: t('Listeners'),
  Authorization: t('Authorization'),
  TLS: 'TLS',
  Authentication: t('Authentication'),
  Topics: t('Topics'),
  Compaction: t('Compaction'),
  Storage: t('Storage'),
  'Tiered storage': t('Tiered storage'),
  'Delayed messages': t('Delayed messages'),
  'Kafka consumer groups': t('Kafka consumer groups'),
  'Share groups': t('Share groups'),
  'Kafka transactions': t('Kafka transactions'),
  'RocketMQ consumers and transactions': t('RocketMQ consumers and transactions'),
})

export function SettingsPage() {
  const node = Number(param('node') || session.value?.node)
  const allNodes = param('scope') === 'all'
  const nodes = useQuery((signal) => call(api.GET('/cluster', { signal })), [], { poll: false }).data?.nodes ?? []
  const query = useQuery((signal) => call(api.GET('/settings', { params: { query: { node } }, signal })), [node])

  // The command configures the node that it connects to, so it needs that node's address on the bootstrap listener.
  const listener = nodes.flatMap((each) => each.listeners).find(({ address }) => address === session.value?.bootstrap)
  const address = nodes.find(({ id }) => id === node)?.listeners.find(({ name }) => name === listener?.name)?.address
  const flags = { 'all-nodes': allNodes, bootstrap: node === session.value?.node ? undefined : (address ?? 'HOST:PORT') }
  const command = ({ set, unset }: ConfigChange) => (set ? cli('config set', assignments(set), flags) : cli('config unset', unset, flags))

  const editable = canOnCluster('alterConfigs')
  const choices = (
    <>
      <Select
        label={t('Show')}
        value={String(node)}
        onChange={(id) => setParams({ node: id })}
        options={Object.fromEntries([{ id: node }, ...nodes].map(({ id }) => [id, t('Node {id}', { id })]))}
      />
      {editable && (
        <Select
          label={t('Apply changes to')}
          value={param('scope')}
          onChange={(scope) => setParams({ scope })}
          options={{ '': t('This node'), all: t('All nodes') }}
        />
      )}
    </>
  )
  return (
    <Page title={t('Settings')} actions={choices}>
      <Configs
        query={query}
        editable={editable}
        sections={sections()}
        source={allNodes ? 'all nodes' : 'node, while it runs'}
        command={command}
        apply={(body) => call(api.PATCH('/settings', { params: { query: allNodes ? { allNodes } : { node } }, body }))}
      />
    </Page>
  )
}
