// Lists with server-side filtering, sorting and pagination. Their state is in the URL.
import type { ComponentChildren } from 'preact'
import type { Query } from '../api/hooks'
import { t } from '../i18n'
import { param, setParams } from '../router'
import { Checkbox } from './form'
import { Card } from './layout'
import { Empty, Loaded, UnresponsiveNodes } from './status'
import { Pager, pageSize, Table, type TableProps } from './table'

const offset = () => Math.max(0, parseInt(param('offset')) || 0)

export function listParams<const Sort extends string>(sorts: Sort[]) {
  return {
    search: param('search') || undefined,
    sort: sorts.find((sort) => sort === param('sort')),
    desc: param('desc') !== '',
    offset: offset(),
    limit: pageSize,
  }
}

export function SearchFilter() {
  const label = t('Filter by name')
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      value={param('search')}
      onInput={(event) => setParams({ search: event.currentTarget.value, offset: '' })}
    />
  )
}

export function CheckboxFilter({ name, label }: { name: string; label: string }) {
  return <Checkbox label={label} value={param(name) !== ''} onChange={(on) => setParams({ [name]: on ? 1 : '', offset: '' })} />
}

export const NoMatch = () => <Empty title={t('No results match the filter')} />

interface ListProps<Row> extends TableProps<Row> {
  query: Query<{ items: Row[]; total: number; silent: number[] }>
  filters?: ComponentChildren
}

export function List<Row>({ query, filters, empty, ...table }: ListProps<Row>) {
  return (
    <Card>
      <header class="row">
        <SearchFilter />
        {filters}
      </header>
      <Loaded query={query}>
        {({ items, total, silent }) => (
          <>
            <UnresponsiveNodes nodes={silent} />
            <Table rows={items} empty={param('search') || total > 0 ? <NoMatch /> : empty} {...table} />
            {total > 0 && <Pager offset={offset()} total={total} size={pageSize} onChange={(to) => setParams({ offset: to || '' })} />}
          </>
        )}
      </Loaded>
    </Card>
  )
}
