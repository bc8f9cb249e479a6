// The message search form, and the API query derived from the URL.
import type { operations } from '../../api/schema'
import { isoTime, optionalNumber } from '../../format'
import { t } from '../../i18n'
import { param } from '../../router'
import { Input, Select, useSearchForm } from '../../ui/form'

export type MessageQuery = NonNullable<operations['readMessages']['parameters']['query']>

export const pageLimits = { limit: 25, maxBodyBytes: 256 }

/** Index lookups do not support filters. */
const isLookup = (start: string) => start === 'key' || start === 'id'

export function filters(): MessageQuery {
  if (isLookup(param('start'))) return {}
  return {
    partition: optionalNumber(param('partition')),
    tag: param('tag') || undefined,
    contains: param('contains') || undefined,
    filter: param('filter') || undefined,
  }
}

export function position(): MessageQuery {
  if (param('before')) return { before: param('before') }
  if (param('after')) return { after: param('after') }
  const at = param('at')
  switch (param('start')) {
    case 'earliest':
      return { from: 'earliest' }
    case 'offset':
      return { offset: Number(at), partition: Number(param('partition')) }
    case 'time':
      return { time: isoTime(at) }
    case 'key':
      return { key: at }
    case 'id':
      return { id: at }
    default:
      return {}
  }
}

export function SearchForm() {
  const { form, bind, setForm, onSubmit } = useSearchForm(['start', 'at', 'partition', 'tag', 'contains', 'filter'], {
    before: '',
    after: '',
    live: '',
  })
  return (
    <form class="filters" role="search" onSubmit={onSubmit}>
      <Select
        label={t('Show')}
        value={form.start}
        onChange={(start) => setForm({ ...form, start, at: '' })}
        options={{
          '': t('Newest'),
          earliest: t('Oldest'),
          offset: t('From offset'),
          time: t('From time'),
          key: t('By key'),
          id: t('By ID'),
        }}
      />
      {form.start === 'offset' && <Input label={t('Offset')} type="number" min={0} required {...bind('at')} />}
      {form.start === 'time' && <Input label={t('Local time')} type="datetime-local" step={1} required {...bind('at')} />}
      {form.start === 'key' && <Input label={t('Key')} required {...bind('at')} />}
      {form.start === 'id' && <Input label={t('Message ID')} required {...bind('at')} />}
      {!isLookup(form.start) && (
        <>
          <Input
            label={t('Partition')}
            type="number"
            min={0}
            placeholder={form.start === 'offset' ? '0' : t('All')}
            {...bind('partition')}
          />
          <Input label={t('Tag')} {...bind('tag')} />
          <Input label={t('Contains')} {...bind('contains')} />
          <Input label={t('SQL92 filter')} placeholder="region = 'eu'" {...bind('filter')} />
        </>
      )}
      <button>{t('Search')}</button>
    </form>
  )
}
