import { canOnCluster } from '../../access'
import { api, call, session, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { cli, userName } from '../../command'
import { t } from '../../i18n'
import { param } from '../../router'
import { Action, ActionButton } from '../../ui/action'
import { DialogButton } from '../../ui/dialog'
import { Checkbox, Input, Select, useForm, useSearchForm } from '../../ui/form'
import { Card } from '../../ui/layout'
import { NoMatch, SearchFilter } from '../../ui/list'
import { Empty, Loaded, Notice } from '../../ui/status'
import { Table } from '../../ui/table'
import { Badge } from '../../ui/values'

const operations = [
  'read',
  'write',
  'create',
  'delete',
  'alter',
  'describe',
  'describeconfigs',
  'alterconfigs',
  'idempotentwrite',
  'clusteraction',
]

export function Permissions() {
  if (session.value?.permissions)
    return (
      <>
        <Rules />
        <Explain />
      </>
    )
  return (
    <Card>
      <Empty
        title={t('Authorization is disabled')}
        hint={t('All operations are allowed until an authorizer is configured.')}
        command={cli('config explain', ['authorizer.class.name'])}
      />
    </Card>
  )
}

function Rules() {
  const query = useQuery((signal) => call(api.GET('/acls', { signal })))
  const matches = (rule: Schema['ACL']) => `${rule.principal} ${rule.resource}`.toLowerCase().includes(param('search').toLowerCase())
  return (
    <Card>
      <header class="spread">
        <SearchFilter />
        {canOnCluster('alter') && (
          <DialogButton label={t('Add rule')} kind="primary">
            <AddRule />
          </DialogButton>
        )}
      </header>
      <Loaded query={query}>
        {(rules) => (
          <Table
            rows={rules.filter(matches)}
            size={20}
            rowKey={(rule) => JSON.stringify(rule)}
            empty={
              rules.length > 0 ? (
                <NoMatch />
              ) : (
                <Empty title={t('No rules yet')} command={cli('acl add', ['alice', 'read', 'topic:orders'])} />
              )
            }
            columns={[
              { label: t('User'), kind: 'name', cell: (rule) => userName(rule.principal) },
              {
                label: t('Effect'),
                cell: (rule) =>
                  rule.permission === 'Allow' ? <Badge tone="good">{t('Allow')}</Badge> : <Badge tone="bad">{t('Deny')}</Badge>,
              },
              { label: t('Operation'), cell: (rule) => rule.operation },
              { label: t('Resource'), cell: (rule) => <code>{rule.resource}</code> },
              { label: t('Host'), cell: (rule) => rule.host },
            ]}
            actions={canOnCluster('alter') && ((rule) => <RemoveRule {...rule} />)}
          />
        )}
      </Loaded>
    </Card>
  )
}

function RemoveRule({ principal, operation, resource, host, permission }: Schema['ACL']) {
  const query = { user: principal, action: operation, resource, host, permission }
  return (
    <ActionButton
      label={t('Remove')}
      title={t('Remove rule')}
      hint={[userName(principal), permission, operation, resource].join(' · ')}
      danger
      command={cli('acl remove', [principal, operation, resource], { host, permission })}
      run={() => call(api.DELETE('/acls', { params: { query } }))}
    />
  )
}

function AddRule() {
  const { form, bind } = useForm({ user: '', action: 'read', resource: '', host: '', deny: false })
  return (
    <Action
      title={t('Add rule')}
      label={t('Save')}
      command={cli('acl add', [form.user || 'USER', form.action, form.resource || 'RESOURCE'], { host: form.host, deny: form.deny })}
      run={() => call(api.POST('/acls', { body: { ...form, host: form.host || undefined } }))}
    >
      <div class="pair">
        <Input label={t('User')} hint={t('* matches all users.')} required {...bind('user')} />
        <Select label={t('Operation')} options={[...operations, 'all']} {...bind('action')} />
      </div>
      <Input
        label={t('Resource')}
        hint={t('topic:NAME, group:NAME, transactionalid:NAME or cluster. A name may end with *.')}
        required
        {...bind('resource')}
      />
      <Input label={t('IP address')} placeholder={t('All')} {...bind('host')} />
      <Checkbox label={t('Deny (overrides allow rules)')} {...bind('deny')} />
    </Action>
  )
}

function Explain() {
  const { form, bind, onSubmit } = useSearchForm(['user', 'action', 'resource', 'from'])
  return (
    <Card title={t('Test authorization')}>
      <form class="filters" onSubmit={onSubmit}>
        <Input label={t('User')} required {...bind('user')} />
        <Select label={t('Operation')} options={operations} {...bind('action')} value={form.action || 'read'} />
        <Input label={t('Resource')} placeholder="topic:orders" required {...bind('resource')} />
        <Input label={t('IP address')} {...bind('from')} />
        <button>{t('Test')}</button>
      </form>
      {param('user') && <Decision />}
    </Card>
  )
}

function Decision() {
  const query = { user: param('user'), action: param('action') || 'read', resource: param('resource'), from: param('from') || undefined }
  const decision = useQuery((signal) => call(api.GET('/acls/explain', { params: { query }, signal })), [query])
  return (
    <Loaded query={decision}>
      {({ allowed, why }) => (
        <Notice tone={allowed ? 'good' : 'warn'}>
          <strong>{allowed ? t('Allowed.') : t('Denied.')}</strong> <span lang="en">{why}</span>
        </Notice>
      )}
    </Loaded>
  )
}
