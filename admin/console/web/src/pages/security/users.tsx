import { canOnCluster } from '../../access'
import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { cli } from '../../command'
import { t } from '../../i18n'
import { href } from '../../router'
import { Action, ActionButton } from '../../ui/action'
import { Copyable } from '../../ui/copyable'
import { Dialog, DialogButton, openDialog } from '../../ui/dialog'
import { Checkbox, Input, useForm } from '../../ui/form'
import { Card } from '../../ui/layout'
import { Empty, Loaded } from '../../ui/status'
import { Table } from '../../ui/table'
import { toast } from '../../ui/toast'
import { Badge } from '../../ui/values'

export function Users() {
  const query = useQuery((signal) => call(api.GET('/users', { signal })))
  return (
    <Card
      title={t('Users')}
      actions={
        canOnCluster('alter') && (
          <DialogButton label={t('Add user')} kind="primary">
            <SetUser />
          </DialogButton>
        )
      }
    >
      <Loaded query={query}>
        {(users) => (
          <Table
            rows={users}
            rowKey={({ user }) => user}
            empty={
              <Empty
                title={t('No users yet')}
                hint={t('The same credentials work for Kafka, RocketMQ and this console.')}
                command={cli('user add', ['alice'])}
              />
            }
            columns={[
              {
                label: t('User'),
                kind: 'name',
                cell: ({ user }) => <a href={href(['security', 'permissions'], { search: user })}>{user}</a>,
              },
              {
                label: t('Mechanisms'),
                cell: ({ credentials }) => (
                  <div class="row">
                    {credentials.map(({ mechanism }) => (
                      <Badge key={mechanism}>{mechanism}</Badge>
                    ))}
                  </div>
                ),
              },
              {
                label: t('RocketMQ signatures'),
                cell: ({ canSign }) =>
                  canSign ? <Badge tone="rocketmq">{t('Can sign')}</Badge> : <span class="muted">{t('Cannot sign')}</span>,
              },
              {
                label: t('State'),
                cell: ({ disabled }) => (disabled ? <Badge tone="warn">{t('Disabled')}</Badge> : <Badge tone="good">{t('Enabled')}</Badge>),
              },
            ]}
            actions={
              canOnCluster('alter') &&
              ((row) => (
                <>
                  <DialogButton label={t('Change password')}>
                    <SetUser existing={row} />
                  </DialogButton>
                  <ActionButton
                    label={t('Delete')}
                    title={t('Delete {name}', { name: row.user })}
                    hint={t('The user will no longer be able to authenticate.')}
                    danger
                    command={cli('user remove', [row.user])}
                    run={() => call(api.DELETE('/users', { params: { query: { user: row.user } } }))}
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

function SetUser({ existing }: { existing?: Schema['User'] }) {
  const { form, bind } = useForm({ user: existing?.user ?? '', password: '', rocketmq: existing?.canSign ?? false })
  return (
    <Action
      title={existing ? t('Change the password of {user}', { user: existing.user }) : t('Add user')}
      label={t('Save')}
      command={cli('user add', [form.user || 'NAME'], { 'password-file': form.password && '-', rocketmq: form.rocketmq })}
      run={() => call(api.POST('/users', { body: { ...form, password: form.password || undefined } }))}
      done={({ user, password }) => (password ? openDialog(<NewPassword user={user} password={password} />) : toast(t('Done.')))}
    >
      {!existing && (
        <Input label={t('User')} hint={t('If the user already exists, the password is replaced.')} required {...bind('user')} />
      )}
      <Input
        label={t('Password')}
        hint={t('Leave empty to generate a random password.')}
        type="password"
        autocomplete="new-password"
        {...bind('password')}
      />
      <Checkbox label={t('Also use as RocketMQ access key and secret key')} {...bind('rocketmq')} />
    </Action>
  )
}

function NewPassword({ user, password }: { user: string; password: string }) {
  return (
    <Dialog title={t('Password of {user}', { user })}>
      <p>{t('Copy the password now. It will not be shown again.')}</p>
      <Copyable text={password} />
    </Dialog>
  )
}
