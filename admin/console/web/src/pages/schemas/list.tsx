import { useQuery } from '../../api/hooks'
import { listSubjects, readVersion, typeNames, type SchemaVersion } from '../../api/registry'
import { cli } from '../../command'
import { t } from '../../i18n'
import { href } from '../../router'
import { DialogButton } from '../../ui/dialog'
import { Page } from '../../ui/layout'
import { List, listParams } from '../../ui/list'
import { NoneVisible } from '../../ui/status'
import type { Column } from '../../ui/table'
import { Time } from '../../ui/values'
import { canChangeSchemas, Register } from './actions'

export type SubjectRow = Partial<SchemaVersion> & { subject: string }

export const readLatest = (subject: string, signal: AbortSignal): Promise<SubjectRow> =>
  readVersion(subject, 'latest', signal).catch(() => ({ subject }))

export const subjectColumns = (): Column<SubjectRow>[] => [
  { label: t('Subject'), kind: 'name', cell: ({ subject }) => <a href={href(['schemas', subject])}>{subject}</a> },
  { label: t('Type'), cell: ({ schemaType }) => schemaType && typeNames[schemaType] },
  { label: t('Latest version'), kind: 'number', cell: (row) => row.version },
  { label: t('Schema ID'), kind: 'number', cell: (row) => row.id },
  { label: t('Registered at'), cell: ({ ts }) => ts && <Time at={ts} /> },
]

/** The registry's list of schemas has their texts, so only the subjects of one page are read. */
async function readPage({ search = '', offset, limit }: ReturnType<typeof listParams>, signal: AbortSignal) {
  const all = await listSubjects(signal)
  const matching = all.filter((subject) => subject.toLowerCase().includes(search.toLowerCase()))
  const latest = (subject: string) => readLatest(subject, signal)
  return { items: await Promise.all(matching.slice(offset, offset + limit).map(latest)), total: matching.length, silent: [] }
}

export function SchemasPage() {
  const params = listParams([])
  const query = useQuery((signal) => readPage(params, signal), [params], { poll: false })
  return (
    <Page
      title={t('Schemas')}
      actions={
        canChangeSchemas() && (
          <DialogButton label={t('Register a schema')} kind="primary">
            <Register />
          </DialogButton>
        )
      }
    >
      <List
        query={query}
        rowKey={(row) => row.subject}
        empty={
          <NoneVisible
            title={t('No schemas yet')}
            hint={t('Serializers register their schemas when they first produce.')}
            command={cli('schema register', ['orders-value', 'order.avsc'])}
          />
        }
        columns={subjectColumns()}
      />
    </Page>
  )
}
