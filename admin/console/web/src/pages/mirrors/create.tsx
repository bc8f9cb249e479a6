import { useState } from 'preact/hooks'
import { api, call, type Schema } from '../../api/client'
import { useSubmit } from '../../api/hooks'
import { cli } from '../../command'
import { number } from '../../format'
import { t } from '../../i18n'
import { navigate } from '../../router'
import { Action } from '../../ui/action'
import { closeDialog, Dialog } from '../../ui/dialog'
import { Checkbox, Input, Select, TextArea, useForm } from '../../ui/form'
import { Details } from '../../ui/layout'
import { Failure, Notice } from '../../ui/status'
import { protocolNames } from '../../ui/values'

export const Lines = ({ tone, lines }: { tone: 'warn' | 'bad'; lines: string[] }) =>
  lines.length > 0 && (
    <Notice tone={tone}>
      {lines.map((line) => (
        <p key={line}>{line}</p>
      ))}
    </Notice>
  )

export const ThrottleInput = (control: { value: string; onChange: (value: string) => void }) => (
  <Input label={t('Throttle (MiB/s)')} type="number" min={0} step="any" placeholder={t('Unlimited')} {...control} />
)

export const throttleOf = (mebibytes: string) => Math.ceil(Number(mebibytes) * 2 ** 20)

const emptyForm = {
  name: '',
  protocol: 'kafka' as Schema['MirrorSource']['protocol'],
  addresses: '',
  pattern: '',
  exclude: '',
  cluster: '',
  throttle: '',
  user: '',
  password: '',
  mechanism: 'SCRAM-SHA-256',
  tls: false,
  ca: '',
  access: true,
}

function requestOf({ name, pattern, exclude, cluster, throttle, access, addresses, ca, ...source }: typeof emptyForm): Schema['NewMirror'] {
  return {
    name,
    pattern,
    exclude,
    cluster: source.protocol === 'rocketmq' ? cluster : '',
    bytesPerSecond: throttleOf(throttle),
    noAcls: !access,
    noQuotas: !access,
    source: { ...source, addresses: addresses.split(/[,;\s]+/).filter(Boolean), ca: source.tls ? ca : '' },
  }
}

const commandOf = ({ name, source, ...request }: Schema['NewMirror']) =>
  cli('mirror create', [name], {
    [`from-${source.protocol}`]: source.addresses.join(','),
    pattern: request.pattern,
    exclude: request.exclude,
    cluster: request.cluster,
    throttle: request.bytesPerSecond || undefined,
    'no-acls': request.noAcls,
    'no-quotas': request.noQuotas,
    'source-login': source.user,
    'source-login-password-file': source.password && 'password.txt',
    'source-login-mechanism': source.user && source.protocol === 'kafka' && source.mechanism,
    'source-tls': source.tls,
    'source-tls-ca': source.ca && 'ca.pem',
  })

/** CreateMirror shows the result of a dry run before it creates the mirror. */
export function CreateMirror() {
  const { form, bind } = useForm(emptyForm)
  const [checked, setChecked] = useState<Schema['MirrorPreflight']>()
  const body = requestOf(form)
  const { busy, error, onSubmit } = useSubmit(async () => setChecked(await call(api.POST('/mirrors', { body: { ...body, dryRun: true } }))))

  async function create() {
    const { errors } = await call(api.POST('/mirrors', { body }))
    if (errors.length > 0) throw new Error(errors.join('; '))
  }

  if (checked?.errors.length === 0)
    return (
      <Action
        title={t('Create a mirror')}
        label={t('Create')}
        command={commandOf(body)}
        run={create}
        done={() => navigate(['mirrors', body.name])}
        back={() => setChecked(undefined)}
      >
        <Details
          entries={[
            [
              t('Topics'),
              checked.topics
                .slice(0, 20)
                .map(({ name }) => name)
                .join(', ') + (checked.topics.length > 20 ? ` … (${number(checked.topics.length)})` : ''),
            ],
            [
              t('Not copied'),
              checked.skipped
                .slice(0, 20)
                .map(({ name, reason }) => `${name} (${reason})`)
                .join(', ') + (checked.skipped.length > 20 ? ` … (${number(checked.skipped.length)})` : ''),
            ],
            [t('Groups'), number(checked.groups.length)],
            [t('ACLs'), number(checked.acls)],
            [t('Quotas'), number(checked.quotas)],
          ]}
        />
        <Lines tone="warn" lines={checked.warnings} />
      </Action>
    )
  return (
    <Dialog title={t('Create a mirror')}>
      <form class="stack" onSubmit={onSubmit}>
        <Input label={t('Name')} required {...bind('name')} />
        <Select label={t('Protocol')} options={{ kafka: protocolNames.kafka, rocketmq: protocolNames.rocketmq }} {...bind('protocol')} />
        <Input
          label={t('Source addresses')}
          hint={t('Bootstrap servers or name servers, separated by commas.')}
          required
          {...bind('addresses')}
        />
        <Input
          label={t('Topic pattern')}
          hint={t('A regular expression that matches whole names.')}
          placeholder={t('All')}
          {...bind('pattern')}
        />
        <Input label={t('Excluded topics')} {...bind('exclude')} />
        {form.protocol === 'rocketmq' && <Input label={t('Clusters at the source')} {...bind('cluster')} />}
        <ThrottleInput {...bind('throttle')} />
        <Input label={t('User at the source')} {...bind('user')} />
        {form.user && <Input label={t('Password')} type="password" autocomplete="new-password" required {...bind('password')} />}
        {form.user && form.protocol === 'kafka' && (
          <Select label={t('SASL mechanism')} options={['SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN']} {...bind('mechanism')} />
        )}
        <Checkbox label={t('Use TLS')} {...bind('tls')} />
        {form.tls && <TextArea label={t('CA certificates (PEM)')} {...bind('ca')} />}
        <Checkbox label={t('Copy ACLs and quotas')} {...bind('access')} />
        <Lines tone="bad" lines={checked?.errors ?? []} />
        <Failure error={error} />
        <div class="row end">
          <button type="button" onClick={closeDialog}>
            {t('Cancel')}
          </button>
          <button type="submit" class="primary" aria-busy={busy}>
            {t('Check the source')}
          </button>
        </div>
      </form>
    </Dialog>
  )
}
