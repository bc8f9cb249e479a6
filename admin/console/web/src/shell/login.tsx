import { api, call, session } from '../api/client'
import { useSubmit } from '../api/hooks'
import { t } from '../i18n'
import { Checkbox, Input, useForm } from '../ui/form'
import { Failure } from '../ui/status'

/** On login, the node sets an HttpOnly cookie. The console stores no credentials. */
export function Login() {
  const { form, bind } = useForm({ user: '', password: '', token: '', byToken: false })
  const body = form.byToken ? { token: form.token } : { user: form.user, password: form.password }
  const { busy, error, onSubmit } = useSubmit(async () => session.set(await call(api.POST('/session', { body }))))
  return (
    <form class="stack" onSubmit={onSubmit}>
      <p class="muted">{t('Log in with your Kafka or RocketMQ client credentials.')}</p>
      {form.byToken ? (
        <Input label={t('Token')} type="password" required {...bind('token')} />
      ) : (
        <>
          <Input label={t('User')} autocomplete="username" required {...bind('user')} />
          <Input label={t('Password')} type="password" autocomplete="current-password" required {...bind('password')} />
        </>
      )}
      <Checkbox label={t('Use an OAuth token')} {...bind('byToken')} />
      <Failure error={error} />
      <button type="submit" class="primary" aria-busy={busy}>
        {t('Log in')}
      </button>
    </form>
  )
}

export function Logout({ user }: { user: string }) {
  const { error, onSubmit } = useSubmit(async () => {
    await call(api.DELETE('/session'))
    location.reload() // discards the data that this user loaded
  })
  return (
    <form class="spread" onSubmit={onSubmit}>
      <strong>{user}</strong>
      <button>{t('Log out')}</button>
      <Failure error={error} />
    </form>
  )
}
