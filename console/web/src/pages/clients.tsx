import { api, call, type Schema } from '../api/client'
import { useQuery } from '../api/hooks'
import { cli, curl, url, userName } from '../command'
import { age } from '../format'
import { t } from '../i18n'
import { ActionButton } from '../ui/action'
import { DialogButton } from '../ui/dialog'
import { Page } from '../ui/layout'
import { List, listParams } from '../ui/list'
import { Empty } from '../ui/status'
import { Protocol, Stacked } from '../ui/values'
import { SetQuota } from './security/quotas'

export function ClientsPage() {
  const query = listParams(['name', 'address', 'since'])
  const clients = useQuery((signal) => call(api.GET('/clients', { params: { query }, signal })), [query])
  return (
    <Page title={t('Clients')}>
      <List
        query={clients}
        rowKey={(client) => `${client.node}/${client.listener}/${client.address}`}
        empty={
          <Empty
            title={t('No connected clients')}
            hint={t('If a client cannot connect, run this command on the client host.')}
            command={cli('doctor')}
          />
        }
        columns={[
          {
            label: t('Client'),
            kind: 'name',
            sort: 'name',
            cell: (client) => (
              <Stacked note={`${client.software} ${client.version}`.trim()}>
                {client.clientId || <span class="muted">{t('Unnamed')}</span>}
              </Stacked>
            ),
          },
          { label: t('Protocol'), cell: (client) => <Protocol name={client.protocol} /> },
          {
            label: t('Address'),
            sort: 'address',
            cell: (client) => (
              <Stacked note={`→ ${client.listener}`}>
                <code>{client.address}</code>
              </Stacked>
            ),
          },
          { label: t('User'), cell: (client) => userName(client.principal) },
          { label: t('Node'), kind: 'number', cell: (client) => client.node },
          { label: t('Connected for'), kind: 'number', sort: 'since', cell: (client) => age(client.since) },
        ]}
        actions={(client) => <ClientActions {...client} />}
      />
    </Page>
  )
}

function ClientActions({ node, address, clientId, principal, protocol }: Schema['Client']) {
  return (
    <>
      <DialogButton label={t('Quota')}>
        <SetQuota entity={protocol === 'kafka' && clientId ? { 'client-id': clientId } : { user: userName(principal) || 'ANONYMOUS' }} />
      </DialogButton>
      <ActionButton
        label={t('Disconnect')}
        title={t('Disconnect {address}', { address })}
        hint={t('The connection will be closed. Most clients reconnect automatically.')}
        danger
        command={curl('DELETE', url(['clients'], { node: String(node), address }))}
        run={() => call(api.DELETE('/clients', { params: { query: { node, address } } }))}
      />
    </>
  )
}
