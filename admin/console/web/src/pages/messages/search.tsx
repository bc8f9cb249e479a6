// The message search form, and the API query derived from the URL.
import { useState } from 'preact/hooks'
import type { operations } from '../../api/schema'
import { isoTime, optionalNumber } from '../../format'
import { t } from '../../i18n'
import { param } from '../../router'
import { Input, Select, useSearchForm } from '../../ui/form'

export type MessageQuery = NonNullable<operations['readMessages']['parameters']['query']>

export const pageLimits = { limit: 25, maxBodyBytes: 256, decode: 'text' } as const

/** Index lookups do not support filters. */
const isLookup = (start: string) => start === 'key' || start === 'id'

export function filters(): MessageQuery {
  if (isLookup(param('start'))) return {}
  return {
    partition: optionalNumber(param('partition')),
    tag: param('tag') || undefined,
    search: param('contains') || undefined,
    where: param('where') || undefined,
    filter: param('filter') || undefined,
  }
}

/** selection returns the criteria of the whole search result, independent of the current page. */
export function selection(): MessageQuery {
  const [start, at] = [param('start'), param('at')]
  return {
    ...filters(),
    ...(start === 'offset' && { offset: Number(at), partition: Number(param('partition')) }),
    ...(start === 'time' && { since: at ? isoTime(at) : undefined, until: param('until') ? isoTime(param('until')) : undefined }),
    ...(start === 'key' && { key: at }),
    ...(start === 'id' && { id: at }),
  }
}

/** pageQuery returns the query for the current page. */
export function pageQuery(): MessageQuery {
  const cursor = param('before') ? { before: param('before') } : param('after') ? { after: param('after') } : undefined
  if (cursor) return { ...selection(), offset: undefined, ...cursor }
  return { ...selection(), ...(['earliest', 'time'].includes(param('start')) && { from: 'earliest' }) }
}

export function SearchForm() {
  const { form, bind, setForm, onSubmit } = useSearchForm(['start', 'at', 'until', 'partition', 'tag', 'contains', 'where', 'filter'], {
    before: '',
    after: '',
    live: '',
  })
  // On a phone, the filters would push the first message off the screen.
  const [expanded, setExpanded] = useState(false)
  const collapsed = !expanded && form.start !== 'offset' && Object.values(filters()).every((value) => value === undefined)
  return (
    <form class={collapsed ? 'filters collapsed' : 'filters'} role="search" onSubmit={onSubmit}>
      <Select
        label={t('Show')}
        value={form.start}
        onChange={(start) => setForm({ ...form, start, at: '', until: '' })}
        options={{
          '': t('Newest'),
          earliest: t('Oldest'),
          offset: t('From offset'),
          time: t('Time range'),
          key: t('By key'),
          id: t('By ID'),
        }}
      />
      {form.start === 'offset' && <Input label={t('Offset')} type="number" min={0} required {...bind('at')} />}
      {form.start === 'time' && (
        <>
          <Input label={t('From (local time)')} type="datetime-local" step={1} required={!form.until} {...bind('at')} />
          <Input label={t('Until (exclusive)')} type="datetime-local" step={1} {...bind('until')} />
        </>
      )}
      {form.start === 'key' && <Input label={t('Key')} required {...bind('at')} />}
      {form.start === 'id' && <Input label={t('Message ID')} required {...bind('at')} />}
      {!isLookup(form.start) && (
        <div class="optional">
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
          <Input label={t('Field filter')} placeholder="value.total > 100" {...bind('where')} />
        </div>
      )}
      {collapsed && !isLookup(form.start) && (
        <button type="button" class="expand" onClick={() => setExpanded(true)}>
          {t('Filters')}
        </button>
      )}
      <button>{t('Search')}</button>
    </form>
  )
}
