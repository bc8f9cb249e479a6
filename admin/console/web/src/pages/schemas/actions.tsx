import { useState } from 'preact/hooks'
import { canOnCluster, isRestricted } from '../../access'
import { registry, typeNames, type SchemaType, type SchemaVersion } from '../../api/registry'
import { cli } from '../../command'
import { t } from '../../i18n'
import { navigate } from '../../router'
import { Action } from '../../ui/action'
import { Input, Select, TextArea, useForm } from '../../ui/form'
import { schemaText } from './diff'

/** The registry does not list a user's permissions on a subject, so only administrators are offered changes. */
export const canChangeSchemas = () => !isRestricted() && canOnCluster('alterConfigs')

const files: Record<SchemaType, string> = { AVRO: 'schema.avsc', PROTOBUF: 'schema.proto', JSON: 'schema.json' }

/** Register starts from a base version, whose references it keeps, or creates a subject. */
export function Register({ base, subject: suggested = '' }: { base?: SchemaVersion; subject?: string }) {
  const { form, bind } = useForm({
    subject: base?.subject ?? suggested,
    schemaType: base?.schemaType ?? 'AVRO',
    schema: base ? schemaText(base) : '',
  })
  const { subject, ...content } = form
  const references = base?.references ?? []
  return (
    <Action
      title={t('Register a schema')}
      label={t('Register')}
      command={cli('schema register', [subject, files[form.schemaType]], {
        reference: references.map((each) => `${each.name}=${each.subject}:${each.version}`),
      })}
      run={() => registry<SchemaVersion>('POST', ['subjects', subject, 'versions'], { body: { ...content, references } })}
      done={(added) => navigate(['schemas', added.subject], { version: added.version })}
    >
      {!base && <Input label={t('Subject')} hint={t('Serializers use TOPIC-key and TOPIC-value.')} required {...bind('subject')} />}
      <Select label={t('Type')} options={typeNames} {...bind('schemaType')} />
      <TextArea label={t('Schema')} code {...bind('schema')} />
    </Action>
  )
}

const levels = ['BACKWARD', 'BACKWARD_TRANSITIVE', 'FORWARD', 'FORWARD_TRANSITIVE', 'FULL', 'FULL_TRANSITIVE', 'NONE']

export function SetCompatibility({ subject, current }: { subject: string; current: string }) {
  const [compatibility, setLevel] = useState(current)
  return (
    <Action
      title={t('Set compatibility')}
      label={t('Save')}
      command={cli('schema config', [subject], { compatibility })}
      run={() => registry('PUT', ['config', subject], { body: { compatibility } })}
    >
      <Select
        label={t('Compatibility')}
        hint={t('BACKWARD: a new schema must read old data. FORWARD: the old schema must read new data. FULL: both.')}
        options={levels}
        value={compatibility}
        onChange={setLevel}
      />
    </Action>
  )
}
