import type { ComponentChildren } from 'preact'
import { useId, useLayoutEffect, useState } from 'preact/hooks'
import { refresh } from '../api/hooks'
import { t } from '../i18n'
import { param, setParams, type Params } from '../router'
import { IconButton } from './icon'

interface Control<T> {
  label: string
  hint?: string
  value: T
  onChange: (value: T) => void
}

/** useForm holds the values of a form. bind connects a control to one of them: <Input {...bind('name')} />. */
export function useForm<Values extends object>(initial: Values) {
  const [form, setForm] = useState(initial)
  const bind = <Name extends keyof Values>(name: Name) => ({
    value: form[name],
    onChange: (value: Values[Name]) => setForm((old) => ({ ...old, [name]: value })),
  })
  return { form, bind, setForm }
}

/** useSearchForm reads a form's values from the URL. On submit, it writes them and the reset parameters to the URL. */
export function useSearchForm<Name extends string>(names: Name[], reset: Params = {}) {
  const applied = Object.fromEntries(names.map((name) => [name, param(name)])) as Record<Name, string>
  const { form, bind, setForm } = useForm(applied)
  useLayoutEffect(() => setForm(applied), names.map(param))
  function onSubmit(event: Event) {
    event.preventDefault()
    setParams({ ...form, ...reset })
    refresh()
  }
  return { form, bind, setForm, onSubmit }
}

function Field({ label, hint, children }: { label: string; hint?: string; children: (ids: object) => ComponentChildren }) {
  const id = useId()
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {children({ id, 'aria-describedby': hint && `${id}-hint` })}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  )
}

interface InputProps extends Control<string> {
  type?: 'number' | 'password' | 'datetime-local'
  required?: boolean
  min?: number
  max?: number
  step?: number | 'any'
  pattern?: string
  placeholder?: string
  autocomplete?: string
}

export function Input({ label, hint, onChange, ...input }: InputProps) {
  return (
    <Field label={label} hint={hint}>
      {(ids) => (
        <input
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          {...ids}
          {...input}
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      )}
    </Field>
  )
}

export function TextArea({ label, hint, code, value, onChange }: Control<string> & { code?: boolean }) {
  return (
    <Field label={label} hint={hint}>
      {(ids) => (
        <textarea
          {...ids}
          class={code ? 'code' : undefined}
          rows={code ? 9 : 5}
          spellcheck={false}
          value={value}
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      )}
    </Field>
  )
}

/** Select accepts options as a map from value to label, or as an array of such pairs or of values that are also the labels. */
export function Select<T extends string>({
  label,
  hint,
  value,
  onChange,
  options,
}: Control<T> & { options: NoInfer<Record<T, string> | (T | readonly [T, string])[]> }) {
  const entries = Array.isArray(options)
    ? options.map((option) => (typeof option === 'string' ? [option, option] : option))
    : Object.entries<string>(options)
  return (
    <Field label={label} hint={hint}>
      {(ids) => (
        <select {...ids} value={value} onChange={(event) => onChange(event.currentTarget.value as T)}>
          {entries.map(([option, text]) => (
            <option key={option} value={option}>
              {text}
            </option>
          ))}
        </select>
      )}
    </Field>
  )
}

export function Checkbox({ label, value, onChange }: Control<boolean>) {
  return (
    <label class="checkbox">
      <input type="checkbox" checked={value} onChange={(event) => onChange(event.currentTarget.checked)} />
      {label}
    </label>
  )
}

export function Segments({ label, value, onChange, options }: Control<string> & { options: Record<string, string> }) {
  return (
    <div class="segments" role="group" aria-label={label}>
      {Object.entries(options).map(([option, text]) => (
        <button key={option} type="button" aria-pressed={option === value} onClick={() => onChange(option)}>
          {text}
        </button>
      ))}
    </div>
  )
}

export type Pair = [name: string, value: string]

/** Pairs edits a list of names and values, such as headers. */
export function Pairs({ label, value: pairs, onChange }: Control<Pair[]>) {
  return (
    <fieldset class="field">
      <legend>{label}</legend>
      {pairs.map(([name, value], i) => (
        <div class="pair" key={i}>
          <input
            required
            aria-label={t('Name')}
            placeholder={t('Name')}
            value={name}
            onInput={(event) => onChange(pairs.with(i, [event.currentTarget.value, value]))}
          />
          <input
            aria-label={t('Value of {name}', { name })}
            placeholder={t('Value')}
            value={value}
            onInput={(event) => onChange(pairs.with(i, [name, event.currentTarget.value]))}
          />
          <IconButton icon="close" label={t('Remove')} onClick={() => onChange(pairs.toSpliced(i, 1))} />
        </div>
      ))}
      <div>
        <button type="button" onClick={() => onChange([...pairs, ['', '']])}>
          {t('Add')}
        </button>
      </div>
    </fieldset>
  )
}
