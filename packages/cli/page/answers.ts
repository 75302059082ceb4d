/** Answers of the cluster in components: asked for when shown, and again from time to time. */
import { useCallback, useEffect, useState } from 'preact/hooks'
import { type Options, type Rejection, read } from './cluster-client.ts'

export interface Responded<Response> {
  readonly value: Response | undefined
  readonly error: Rejection | undefined
  /** Asks again now. */
  again(): void
}

/**
 * `everyMs`: how long after an answer it asks again; absent: once. Without a command it asks
 * nothing.
 */
export function useResponse<Response>(
  command: string | undefined,
  options: Options = {},
  everyMs?: number,
): Responded<Response> {
  const [state, setState] = useState<{ value?: Response; error?: Rejection; of: string }>({
    of: '',
  })
  const [turn, setTurn] = useState(0)
  const key = `${command} ${JSON.stringify(options)}`
  useEffect(() => {
    let isShown = true
    let timer: ReturnType<typeof setTimeout> | undefined
    const ask = async (): Promise<void> => {
      if (command === undefined) return
      try {
        const value = await read<Response>(command, options)
        if (isShown) setState({ value, of: key })
      } catch (error) {
        if (isShown) setState((before) => ({ ...kept(before, key), error: error as Rejection }))
      }
      if (isShown && everyMs !== undefined) timer = setTimeout(ask, everyMs)
    }
    void ask()
    return () => {
      isShown = false
      clearTimeout(timer)
    }
  }, [key, turn, everyMs])
  const again = useCallback(() => setTurn((before) => before + 1), [])
  const { value, error } = kept(state, key)
  return { value, error, again }
}

/** An answer to another question is none to this one. */
function kept<State extends { of: string }>(state: State, key: string): State {
  return state.of === key ? state : ({ of: key } as State)
}
