// The key or the value of a message that is being written.
import { useLayoutEffect, useRef } from 'preact/hooks'
import { api, call, type Schema } from '../../api/client'
import { useQuery } from '../../api/hooks'
import { registry, subjectRole, typeNames } from '../../api/registry'
import { t } from '../../i18n'
import { Select, TextArea } from '../../ui/form'
import { Failure } from '../../ui/status'
import { indentJSON, type Field } from './decode'

type Role = 'key' | 'value'

export interface Draft {
  type: 'text' | 'base64' | 'schema' | 'tombstone'
  text: string
  /** Applies to the type schema. */
  schema: Schema['SchemaRef']
}

/** draftOf returns the draft of a copy. Data with a schema is edited as JSON, with the schema that wrote it. */
export function draftOf(topic: string, role: Role, original?: Field): Draft {
  const decoded = original?.decoded
  if (decoded?.text === undefined) return { type: original?.encoding ?? 'text', text: original?.text ?? '', schema: {} }
  const schema = { subject: `${topic}-${role}`, id: decoded.schemaId, guid: decoded.schemaGuid, message: decoded.message }
  return { type: 'schema', text: indentJSON(decoded.text), schema }
}

/** withType selects the topic's own subject when a draft first needs one. */
export function withType(draft: Draft, type: Draft['type'], subjects: string[], topic: string, role: Role): Draft {
  const subject = draft.schema.subject ?? subjects.find((name) => subjectRole(name, topic) === role) ?? subjects[0]
  return { ...draft, type, schema: { ...draft.schema, subject } }
}

export const isById = ({ id, guid }: Schema['SchemaRef']) => id !== undefined || guid !== undefined

interface Props {
  label: string
  subjects: string[]
  /** The schema of the message that is being copied. */
  original?: Schema['SchemaRef']
  value: Draft
  onChange: (draft: Draft) => void
}

export function SchemaEditor({ label, subjects, original, value: draft, onChange }: Props) {
  const { schema } = draft
  const subject = isById(schema) ? '' : (schema.subject ?? '')
  const versions = useQuery(
    async (signal) => (subject ? registry<number[]>('GET', ['subjects', subject, 'versions'], { signal }) : []),
    [subject],
    {
      poll: false,
    },
  )
  const query = useQuery((signal) => call(api.GET('/schemas/template', { params: { query: schema }, signal })), [schema], { poll: false })
  const template = query.loading ? undefined : query.data

  // A template replaces only an empty text or an earlier template, never what the user has typed.
  const inserted = useRef('')
  function insertTemplate() {
    inserted.current = indentJSON(template?.text ?? '')
    onChange({ ...draft, text: inserted.current })
  }
  // A deferred effect could run after the user has selected another schema, and would restore this draft.
  useLayoutEffect(() => {
    if (template && (draft.text === '' || draft.text === inserted.current)) insertTemplate()
  }, [template])

  const select = (schema: Schema['SchemaRef']) => onChange({ ...draft, schema })
  const messages = query.data?.messages ?? []
  return (
    <fieldset class="stack editor" aria-busy={query.loading}>
      <legend>{t('{part} schema', { part: label })}</legend>
      <div class="pair">
        <Select
          label={t('Subject')}
          options={[...(original ? [['', t('Same as the original')] as const] : []), ...subjects.map((name) => [name, name] as const)]}
          value={subject}
          onChange={(subject) => select(subject ? { subject } : original!)}
        />
        {subject && (
          <Select
            label={t('Version')}
            options={[['', t('Latest')], ...(versions.data ?? []).toReversed().map((n) => [String(n), String(n)] as const)]}
            value={String(schema.version ?? '')}
            onChange={(version) => select({ subject, version: Number(version) || undefined })}
          />
        )}
      </div>
      {messages.length > 0 && (
        <Select
          label={t('Protobuf message')}
          options={messages}
          value={schema.message ?? messages[0]!}
          onChange={(message) => select({ ...schema, message })}
        />
      )}
      <Failure error={query.error ?? versions.error} />
      <TextArea label={label} code value={draft.text} onChange={(text) => onChange({ ...draft, text })} />
      <div class="spread">
        <small>{template && t('{type}, schema {id}', { type: typeNames[template.schemaType], id: template.schemaId })}</small>
        <button type="button" disabled={!template} onClick={insertTemplate}>
          {t('Insert template')}
        </button>
      </div>
    </fieldset>
  )
}
