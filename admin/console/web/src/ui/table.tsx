import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { none, number } from '../format'
import { t } from '../i18n'
import { param, setParams } from '../router'
import { Icon } from './icon'

export const pageSize = 50

export interface Column<Row> {
  label: string
  cell: (row: Row) => ComponentChildren
  /** A name column takes a full line on a phone, a word column does not wrap, and a preview column takes the remaining width. */
  kind?: 'name' | 'word' | 'number' | 'preview' | 'actions'
  /** The API's sort key for this column. */
  sort?: string
}

export interface TableProps<Row> {
  /** A column that is false is omitted. */
  columns: (Column<Row> | false)[]
  /** rowKey identifies a row, so that its buttons follow it when a refresh reorders the rows. */
  rowKey: (row: Row) => string | number
  /** The buttons at the end of a row. */
  actions?: false | ((row: Row) => ComponentChildren)
  empty?: ComponentChildren
}

/** Table displays rows with client-side pagination. */
export function Table<Row>({
  rows,
  columns: values,
  actions,
  rowKey,
  empty,
  size = pageSize,
}: TableProps<Row> & { rows: Row[]; size?: number }) {
  const columns = values.filter((column) => column !== false)
  if (actions) columns.push({ label: t('Actions'), kind: 'actions', cell: actions })
  const [requested, setOffset] = useState(0)
  const offset = requested < rows.length ? requested : 0
  if (rows.length === 0) return <>{empty}</>
  return (
    <>
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <Heading key={column.label} {...column} />
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(offset, offset + size).map((row) => (
            <tr key={rowKey(row)} onClick={(event) => followRowLink(event.currentTarget, event.target as Element)}>
              {columns.map(({ label, kind, cell }) => (
                <td key={label} class={kind} data-label={label}>
                  {orNone(cell(row))}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > size && <Pager offset={offset} total={rows.length} size={size} onChange={setOffset} />}
    </>
  )
}

/** A click on a row follows its main link, unless the click hit a control or text is selected. */
function followRowLink(row: Element, target: Element) {
  if (!target.closest('a, button, input') && getSelection()?.isCollapsed) row.querySelector<HTMLElement>('.row-link')?.click()
}

const orNone = (value: ComponentChildren) => (value === '' || value == null ? <span class="muted">{none}</span> : value)

function Heading({ label, kind, sort }: Omit<Column<unknown>, 'cell'>) {
  if (!sort)
    return (
      <th class={kind}>
        <span class={kind === 'actions' ? 'visually-hidden' : undefined}>{label}</span>
      </th>
    )
  const active = (param('sort') || 'name') === sort
  const descending = param('desc') !== ''
  const next = active ? !descending : kind === 'number'
  return (
    <th class={kind} aria-sort={active ? (descending ? 'descending' : 'ascending') : undefined}>
      <button onClick={() => setParams({ sort, desc: next ? 1 : '', offset: '' })}>
        {label}
        {active && <Icon name={descending ? 'down' : 'up'} />}
      </button>
    </th>
  )
}

export function Pager({
  offset,
  total,
  size,
  onChange,
}: {
  offset: number
  total: number
  size: number
  onChange: (offset: number) => void
}) {
  const last = Math.min(offset + size, total)
  return (
    <footer class="spread">
      <small>
        {t('{first}–{last} of {total}', { first: number(Math.min(offset + 1, last)), last: number(last), total: number(total) })}
      </small>
      {(total > size || offset > 0) && (
        <div class="row">
          <button type="button" disabled={offset === 0} onClick={() => onChange(Math.max(0, Math.min(offset, total) - size))}>
            {t('Previous')}
          </button>
          <button type="button" disabled={last === total} onClick={() => onChange(last)}>
            {t('Next')}
          </button>
        </div>
      )}
    </footer>
  )
}
