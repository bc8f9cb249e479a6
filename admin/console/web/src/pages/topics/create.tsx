import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { assignments, cli } from '../../command'
import { hour, optionalNumber } from '../../format'
import { t } from '../../i18n'
import { navigate } from '../../router'
import { Action } from '../../ui/action'
import { Dialog } from '../../ui/dialog'
import { Input, Pairs, Select, useForm, type Pair } from '../../ui/form'
import { Loaded } from '../../ui/status'

export function CreateTopic({ partitions = '', configs = [] }: { partitions?: string; configs?: Pair[] }) {
  const { form, bind } = useForm({ name: '', partitions, hours: '', cleanup: '', type: '', configs })
  const chosen: Pair[] = [
    ['retention.ms', form.hours && String(Number(form.hours) * hour)],
    ['cleanup.policy', form.cleanup],
    ['message.type', form.type],
  ]
  const body = {
    name: form.name,
    partitions: optionalNumber(form.partitions),
    configs: Object.fromEntries([...form.configs, ...chosen.filter(([, value]) => value)]),
  }
  return (
    <Action
      title={t('Create topic')}
      label={t('Create')}
      command={cli('topic create', [body.name || 'NAME'], { partitions: body.partitions, config: assignments(body.configs) })}
      run={() => call(api.POST('/topics', { body }))}
      done={() => navigate(['topics', body.name])}
    >
      <Input label={t('Topic name')} required {...bind('name')} />
      <div class="pair">
        <Input label={t('Partitions (queues)')} type="number" min={1} placeholder={t('Default')} {...bind('partitions')} />
        <Input label={t('Retention in hours')} type="number" min={1} placeholder={t('Default')} {...bind('hours')} />
      </div>
      <div class="pair">
        <Select
          label={t('Cleanup policy')}
          options={{ '': t('Default'), delete: 'delete', compact: 'compact', 'compact,delete': 'compact,delete' }}
          {...bind('cleanup')}
        />
        <Select
          label={t('Message type')}
          options={{ '': t('Default'), NORMAL: 'NORMAL', FIFO: 'FIFO', DELAY: 'DELAY', TRANSACTION: 'TRANSACTION' }}
          {...bind('type')}
        />
      </div>
      <Pairs label={t('Other settings')} {...bind('configs')} />
    </Action>
  )
}

/** CloneTopic prefills the form with the partition count and settings of another topic. */
export function CloneTopic({ name: topic, partitions }: Schema['Topic']) {
  const query = useQuery((signal) => call(api.GET('/topics/{topic}/configs', { params: { path: { topic } }, signal })), [], { poll: false })
  if (!query.data)
    return (
      <Dialog title={t('Create topic')}>
        <Loaded query={query}>{() => null}</Loaded>
      </Dialog>
    )
  const own = query.data.filter((config) => config.source === 'topic')
  return <CreateTopic partitions={String(partitions.length)} configs={own.map(({ name, value }) => [name, value ?? ''])} />
}
