import { canOnCluster } from '../access'
import { api, call, type Schema } from '../api/client'
import { useQuery } from '../api/hooks'
import { cli, curl, url, userName } from '../command'
import { age, number } from '../format'
import { t } from '../i18n'
import { ActionButton } from '../ui/action'
import { Dialog, DialogButton } from '../ui/dialog'
import { Page } from '../ui/layout'
import { List, listParams } from '../ui/list'
import { Empty } from '../ui/status'
import { Table } from '../ui/table'
import { Protocol, Stacked } from '../ui/values'
import { SetQuota } from './security/quotas'

type Client = Schema['ClientRow']

const maxListed = 3

function Lines({ values }: { values: string[] }) {
  return (
    <>
      {values.slice(0, maxListed).map((value) => (
        <div key={value}>{value}</div>
      ))}
      {values.length > maxListed && <small>{t('and {n} more', { n: number(values.length - maxListed) })}</small>}
    </>
  )
}

export function ClientsPage() {
  const query = listParams(['name', 'count', 'since'])
  const clients = useQuery((signal) => call(api.GET('/clients/by-id', { params: { query }, signal })), [query])
  return (
    <Page title={t('Clients')}>
      <List
        query={clients}
        rowKey={(client) => `${client.protocol}/${client.clientId}/${client.clientId ? '' : client.hosts[0]}`}
        empty={
          <Empty
            title={t('No connected clients')}
            hint={t('If a client cannot connect, run this command on the client host.')}
            command={cli('doctor')}
          />
        }
        columns={[
          {
            label: t('Client ID'),
            kind: 'name',
            sort: 'name',
            cell: (client) => (
              <Stacked note={client.software.length > 0 && <Lines values={client.software} />}>
                {client.clientId || <span class="muted">{t('Unnamed')}</span>}
              </Stacked>
            ),
          },
          { label: t('Protocol'), cell: (client) => <Protocol name={client.protocol} /> },
          { label: t('Host'), kind: 'word', cell: (client) => <Lines values={client.hosts} /> },
          { label: t('User'), kind: 'name', cell: (client) => <Lines values={client.principals.map(userName)} /> },
          { label: t('Connections'), kind: 'number', sort: 'count', cell: (client) => number(client.count) },
          { label: t('Connected for'), kind: 'number', sort: 'since', cell: (client) => age(client.since) },
        ]}
        actions={(client) => <ClientActions {...client} />}
      />
    </Page>
  )
}

function ClientActions(client: Client) {
  const { protocol, clientId, principals } = client
  const user = userName(principals[0] ?? 'ANONYMOUS')
  return (
    <>
      <DialogButton label={t('Connections')}>
        <Connections {...client} />
      </DialogButton>
      {canOnCluster('alterConfigs') && (
        <DialogButton label={t('Quota')}>
          <SetQuota entity={(protocol === 'kafka' || protocol === 'mqtt') && clientId ? { 'client-id': clientId } : { user }} />
        </DialogButton>
      )}
    </>
  )
}

function Connections({ clientId, connections, count }: Client) {
  return (
    <Dialog kind="drawer" title={clientId || t('Unnamed')}>
      <div class="card">
        <Table
          rows={connections}
          rowKey={({ node, listener, address }) => `${node}/${listener}/${address}`}
          columns={[
            { label: t('Address'), kind: 'word', cell: ({ address }) => <code>{address}</code> },
            { label: t('Node'), cell: ({ node }) => node },
            { label: t('Listener'), kind: 'word', cell: ({ listener }) => listener },
            { label: t('User'), kind: 'name', cell: ({ signer, principal }) => userName(signer ?? principal) },
            { label: t('Connected for'), kind: 'number', cell: ({ since }) => age(since) },
          ]}
          actions={canOnCluster('alter') && Disconnect}
        />
      </div>
      {count > connections.length && <small>{t('and {n} more', { n: number(count - connections.length) })}</small>}
    </Dialog>
  )
}

function Disconnect({ node, address }: Schema['Client']) {
  return (
    <ActionButton
      label={t('Disconnect')}
      title={t('Disconnect {address}', { address })}
      hint={t('The connection will be closed. Most clients reconnect automatically.')}
      danger
      command={curl('DELETE', url(['clients'], { node: String(node), address }))}
      run={() => call(api.DELETE('/clients', { params: { query: { node, address } } }))}
    />
  )
}
