import { canOnCluster } from '../../access'
import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { assignments, cli } from '../../command'
import { bytes, number } from '../../format'
import { t } from '../../i18n'
import { Action, ActionButton } from '../../ui/action'
import { DialogButton } from '../../ui/dialog'
import { Input, Select, useForm } from '../../ui/form'
import { Card } from '../../ui/layout'
import { Empty, Loaded } from '../../ui/status'
import { Table } from '../../ui/table'

type Entity = Schema['Quota']['entity']

const limits = ['producer_byte_rate', 'consumer_byte_rate', 'request_percentage', 'controller_mutation_rate', 'connection_creation_rate']

// The default entity has an empty name in the API, and the name * on the command line and here.
const displayName = (name?: string) => (name === '' ? '*' : (name ?? ''))
const formatEntity = (entity: Entity) =>
  Object.entries(entity)
    .map(([kind, name]) => `${kind}:${displayName(name)}`)
    .join(',')

export function Quotas() {
  const query = useQuery((signal) => call(api.GET('/quotas', { signal })))
  return (
    <Card
      title={t('Quotas')}
      actions={
        canOnCluster('alterConfigs') && (
          <DialogButton label={t('Set quota')} kind="primary">
            <SetQuota entity={{}} />
          </DialogButton>
        )
      }
    >
      <Loaded query={query}>
        {(quotas) => (
          <Table
            rows={quotas.flatMap((quota) => Object.entries(quota.limits).map(([limit, value]) => ({ entity: quota.entity, limit, value })))}
            rowKey={(row) => `${formatEntity(row.entity)}/${row.limit}`}
            empty={
              <Empty
                title={t('No quotas')}
                hint={t('A quota limits the resource usage of a client on each node.')}
                command={cli('quota set', ['user:alice', 'producer_byte_rate=1048576'])}
              />
            }
            columns={[
              { label: t('Applies to'), kind: 'name', cell: (row) => formatEntity(row.entity) },
              { label: t('Limit'), cell: (row) => <code>{row.limit}</code> },
              {
                label: t('Value'),
                kind: 'number',
                cell: ({ limit, value }) => (limit.endsWith('byte_rate') ? t('{n}/s', { n: bytes(value) }) : number(value)),
              },
            ]}
            actions={
              canOnCluster('alterConfigs') &&
              (({ entity, limit, value }) => (
                <>
                  <DialogButton label={t('Edit')}>
                    <SetQuota entity={entity} limit={limit} value={String(value)} />
                  </DialogButton>
                  <ActionButton
                    label={t('Remove')}
                    title={t('Remove quota')}
                    hint={`${formatEntity(entity)} · ${limit}`}
                    danger
                    command={cli('quota remove', [formatEntity(entity), limit])}
                    run={() => call(api.PATCH('/quotas', { body: { entity, unset: [limit] } }))}
                  />
                </>
              ))
            }
          />
        )}
      </Loaded>
    </Card>
  )
}

export function SetQuota({ entity, limit = 'producer_byte_rate', value = '' }: { entity: Entity; limit?: string; value?: string }) {
  const { form, bind } = useForm({
    user: displayName(entity.user),
    client: displayName(entity['client-id']),
    ip: displayName(entity.ip),
    limit,
    value,
  })
  const byAddress = form.limit === 'connection_creation_rate'
  const names: Entity = byAddress ? { ip: form.ip } : { user: form.user, 'client-id': form.client }
  const given = Object.entries(names).filter(([, name]) => name)
  const body = {
    entity: Object.fromEntries(given.map(([kind, name]) => [kind, name === '*' ? '' : name])),
    set: { [form.limit]: Number(form.value) },
  }
  return (
    <Action
      title={t('Set quota')}
      label={t('Save')}
      command={cli('quota set', [formatEntity(body.entity) || 'ENTITY', ...assignments(body.set)])}
      run={() => call(api.PATCH('/quotas', { body }))}
    >
      <Select label={t('Limit')} options={limits} {...bind('limit')} />
      <Input label={t('Value')} type="number" min={0} step="any" required {...bind('value')} />
      {byAddress ? (
        <Input label={t('IP address')} required {...bind('ip')} />
      ) : (
        <div class="pair">
          <Input label={t('User')} required={!form.client} {...bind('user')} />
          <Input label={t('Client ID')} {...bind('client')} />
        </div>
      )}
      <small>{t('* sets the default for entities without a specific quota.')}</small>
    </Action>
  )
}
