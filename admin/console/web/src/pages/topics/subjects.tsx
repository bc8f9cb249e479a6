import { useQuery } from '../../api/hooks'
import { topicName } from '../../api/names'
import { listSubjects, subjectRole } from '../../api/registry'
import { cli } from '../../command'
import { t } from '../../i18n'
import { DialogButton } from '../../ui/dialog'
import { Card } from '../../ui/layout'
import { Empty, Loaded } from '../../ui/status'
import { pageSize, Table } from '../../ui/table'
import { canChangeSchemas, Register } from '../schemas/actions'
import { readLatest, subjectColumns, type SubjectRow } from '../schemas/list'

/** The registry has no request for the versions of several subjects, so only those of the first page are read. */
async function readSubjects(topic: string, signal: AbortSignal) {
  const subjects = (await listSubjects(signal)).filter((subject) => subjectRole(subject, topic))
  return Promise.all(subjects.map(async (subject, i) => (i < pageSize ? readLatest(subject, signal) : { subject })))
}

export function TopicSubjects({ topic }: { topic: string }) {
  const query = useQuery((signal) => readSubjects(topic, signal), [topic], { poll: false })
  const roles = { key: t('Key'), value: t('Value'), record: t('Record type') }
  const valueSubject = `${topic}-value`
  return (
    <Card
      title={t('Subjects')}
      actions={
        canChangeSchemas() && (
          <DialogButton label={t('Register a schema')}>
            <Register subject={valueSubject} />
          </DialogButton>
        )
      }
    >
      <Loaded query={query}>
        {(rows) => (
          <Table<SubjectRow>
            rows={rows}
            rowKey={(row) => row.subject}
            columns={subjectColumns().toSpliced(1, 0, { label: t('Describes'), cell: (row) => roles[subjectRole(row.subject, topic)!] })}
            empty={
              <Empty
                title={t('No subject is named after {topic}', { topic: topicName(topic) })}
                hint={t('Serializers use TOPIC-key and TOPIC-value.')}
                command={canChangeSchemas() ? cli('schema register', [valueSubject, 'schema.avsc']) : undefined}
              />
            }
          />
        )}
      </Loaded>
    </Card>
  )
}
