import { useLayoutEffect, useState } from 'preact/hooks'
import { Store, useStore } from '../store'
import { isTemporary } from './client'

export const refreshMs = 5000

export interface Query<T> {
  /** The last response. It is kept while a refresh is pending and if the refresh fails. */
  data?: T
  error?: Error
  /** True if the inputs have changed and the new response is pending. */
  loading: boolean
}

const revision = new Store(0)

/** refresh reloads every query on the page. */
export const refresh = () => revision.set(revision.value + 1)

/**
 * useQuery loads whenever its inputs change, and then every few seconds while the tab is visible.
 * Without poll, it retries only after a temporary failure.
 */
export function useQuery<T>(load: (signal: AbortSignal) => Promise<T>, inputs: unknown[] = [], { poll = true } = {}): Query<T> {
  const key = JSON.stringify([inputs, useStore(revision)])
  const [state, setState] = useState<{ key?: string; data?: T; error?: Error }>({})

  useLayoutEffect(() => {
    const abort = new AbortController()
    let timer: number | undefined
    const schedule = () => (timer = window.setTimeout(() => void (document.hidden ? schedule() : run()), refreshMs))
    async function run() {
      const outcome = await load(abort.signal).then(
        (data) => ({ data }),
        (error: Error) => ({ error }),
      )
      if (abort.signal.aborted) return
      setState((old) => ({ key, data: old.key === key ? old.data : undefined, ...outcome }))
      if (poll || ('error' in outcome && isTemporary(outcome.error))) schedule()
    }
    void run()
    return () => {
      abort.abort()
      clearTimeout(timer)
    }
  }, [key, poll])

  return { data: state.data, error: state.error, loading: state.key !== key }
}

/** useSubmit runs a form's action, prevents concurrent submissions, and stores the error. */
export function useSubmit(action: () => Promise<void>) {
  const [state, setState] = useState<{ busy: boolean; error?: Error }>({ busy: false })
  function onSubmit(event: Event) {
    event.preventDefault()
    if (state.busy) return
    setState({ busy: true })
    action().then(
      () => setState({ busy: false }),
      (error: Error) => setState({ busy: false, error }),
    )
  }
  return { ...state, onSubmit }
}
