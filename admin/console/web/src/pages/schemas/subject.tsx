import { useMemo } from 'preact/hooks'
import { useQuery } from '../../api/hooks'
import { readVersion, registry, typeNames, type SchemaVersion } from '../../api/registry'
import { cli } from '../../command'
import { dateTime } from '../../format'
import { t } from '../../i18n'
import { href, navigate, param, setParams } from '../../router'
import { ActionButton } from '../../ui/action'
import { DialogButton } from '../../ui/dialog'
import { Select } from '../../ui/form'
import { Card, Details, Page } from '../../ui/layout'
import { Empty, Loaded } from '../../ui/status'
import { canChangeSchemas, Register, SetCompatibility } from './actions'
import { diff, schemaText } from './diff'
import { Highlighted } from './highlight'

/** The URL selects a version, by default the latest, and the one to compare it with, by default its predecessor. */
async function readSubject(subject: string, signal: AbortSignal) {
  const [versions, { compatibilityLevel }] = await Promise.all([
    registry<number[]>('GET', ['subjects', subject, 'versions'], { signal }),
    registry<{ compatibilityLevel: string }>('GET', ['config', subject], { query: { defaultToGlobal: 'true' }, signal }),
  ])
  const shown = await readVersion(subject, Number(param('version')) || 'latest', signal)
  const from = Number(param('from')) || versions.findLast((version) => version < shown.version) || shown.version
  return { versions, level: compatibilityLevel, shown, base: await readVersion(subject, from, signal) }
}

type Subject = Awaited<ReturnType<typeof readSubject>>

export function SubjectPage({ subject }: { subject: string }) {
  const query = useQuery((signal) => readSubject(subject, signal), [param('version'), param('from')], { poll: false })
  return (
    <Page
      title={subject}
      parent={<a href={href(['schemas'])}>{t('Schemas')}</a>}
      actions={query.data && canChangeSchemas() && <SubjectActions {...query.data} />}
    >
      <Loaded query={query}>
        {(data) => (
          <>
            <Version {...data} />
            {data.versions.length > 1 && <Changes {...data} />}
          </>
        )}
      </Loaded>
    </Page>
  )
}

function SubjectActions({ shown, level, versions }: Subject) {
  const { subject, version } = shown
  const name = t('version {version} of {subject}', { version, subject })
  return (
    <>
      <DialogButton label={t('New version')} kind="primary">
        <Register base={shown} />
      </DialogButton>
      <DialogButton label={t('Set compatibility')}>
        <SetCompatibility subject={subject} current={level} />
      </DialogButton>
      <ActionButton
        label={t('Delete version')}
        title={t('Delete {name}', { name })}
        hint={t('The version will no longer be listed. Records that have its ID can still be decoded.')}
        danger
        command={cli('schema delete', [subject, version])}
        run={() => registry('DELETE', ['subjects', subject, 'versions', version])}
        done={() => navigate(versions.length > 1 ? ['schemas', subject] : ['schemas'])}
      />
    </>
  )
}

function VersionSelect(props: { label: string; versions: number[]; value: SchemaVersion; onChange: (version: string) => void }) {
  return (
    <div class="inline">
      <Select
        label={props.label}
        options={props.versions.map(String).toReversed()}
        value={String(props.value.version)}
        onChange={props.onChange}
      />
    </div>
  )
}

/** The subject of a reference is relative to the context of the schema. */
const qualified = (subject: string, referrer: string) =>
  (subject.startsWith(':.') ? '' : (/^:\.[^:]*:/.exec(referrer)?.[0] ?? '')) + subject

function Version({ shown, versions, level }: Subject) {
  const text = useMemo(() => schemaText(shown), [shown])
  const references = shown.references?.map(({ name, subject, version }) => (
    <div key={name}>
      <a href={href(['schemas', qualified(subject, shown.subject)], { version })}>{name}</a>
    </div>
  ))
  return (
    <Card
      title={t('Schema')}
      actions={
        <VersionSelect label={t('Version')} versions={versions} value={shown} onChange={(version) => setParams({ version, from: '' })} />
      }
    >
      <div class="columns padded">
        <pre class="body" tabIndex={0}>
          <Highlighted text={text} type={shown.schemaType} />
        </pre>
        <Details
          entries={[
            [t('Type'), typeNames[shown.schemaType]],
            [t('Schema ID'), shown.id],
            ['GUID', <code>{shown.guid}</code>],
            [t('Registered at'), shown.ts && dateTime(shown.ts)],
            [t('Compatibility'), level],
            [t('References'), references],
          ]}
        />
      </div>
    </Card>
  )
}

const lineClasses = { '+': 'line good', '-': 'line bad', ' ': 'line', '…': 'line' }

function Changes({ base, shown, versions }: Subject) {
  const lines = useMemo(() => diff(base, shown), [base, shown])
  return (
    <Card
      title={t('Changes')}
      actions={
        <VersionSelect label={t('Compared with version')} versions={versions} value={base} onChange={(from) => setParams({ from })} />
      }
    >
      {lines.length === 0 ? (
        <Empty title={t('No differences')} />
      ) : (
        <div class="padded">
          <pre class="body" tabIndex={0}>
            {lines.map(({ sign, text }) => (
              <span class={lineClasses[sign]}>
                {`${sign} `}
                <Highlighted text={`${text}\n`} type={(sign === '-' ? base : shown).schemaType} />
              </span>
            ))}
          </pre>
        </div>
      )}
    </Card>
  )
}
