import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { percent } from '../format'
import type { Tone } from './values'

export interface Series {
  name: string
  tone: Tone
  values: number[]
}

const compact = new Intl.NumberFormat('en', { notation: 'compact' })

/** axisTop rounds the maximum up so that the middle tick is also a round number. */
function axisTop(values: number[]) {
  const max = Math.max(2, ...values)
  const magnitude = 10 ** Math.floor(Math.max(0, Math.log10(max / 3)))
  return Math.ceil(max / magnitude / 2) * 2 * magnitude
}

// Shapes use a 100 × 100 viewBox that CSS stretches. Text is outside the SVG, so it keeps its size on a phone.
const points = (values: number[], top: number) =>
  values.map((value, i) => `${(100 * i) / Math.max(1, values.length - 1)},${100 - (100 * value) / top}`).join(' ')

function Area({ values, top }: { values: number[]; top: number }) {
  return (
    values.length > 1 && (
      <>
        <polygon points={`0,100 ${points(values, top)} 100,100`} />
        <polyline points={points(values, top)} />
      </>
    )
  )
}

function Bars({ values, top }: { values: number[]; top: number }) {
  const width = 100 / values.length
  return (
    <>
      {values.map((value, i) => {
        const height = value && Math.max(1.5, (100 * value) / top) // a minimum height keeps small counts visible
        return <rect key={i} x={(i + 0.1) * width} width={0.8 * width} y={100 - height} height={height} />
      })}
    </>
  )
}

interface ChartProps {
  kind: 'area' | 'bars'
  label: string
  series: Series[]
  /** One time label per series value. */
  times: string[]
  format: (value: number) => string
  /** The value shown in the legend while the pointer is outside the chart. */
  summary: (values: number[]) => number
}

export function Chart({ kind, label, series, times, format, summary }: ChartProps) {
  const [pointer, setPointer] = useState<number>()
  const index = pointer === undefined ? undefined : Math.min(times.length - 1, Math.floor(pointer * times.length))
  const top = axisTop(series.flatMap((each) => each.values))
  const Shape = kind === 'area' ? Area : Bars
  return (
    <figure class="chart">
      <figcaption class="row">
        {series.map(({ name, tone, values }) => (
          <span key={name} class={`legend ${tone}`}>
            {name} <strong>{format(index === undefined ? summary(values) : (values[index] ?? 0))}</strong>
          </span>
        ))}
        {index !== undefined && <small>{times[index]}</small>}
      </figcaption>
      <div class="y-axis" aria-hidden="true">
        {[top, top / 2, 0].map((tick) => (
          <span key={tick}>{compact.format(tick)}</span>
        ))}
      </div>
      <svg
        class="plot"
        viewBox="0 0 100 100"
        preserveAspectRatio="none"
        role="img"
        aria-label={label}
        onPointerMove={(event) => setPointer(event.offsetX / event.currentTarget.clientWidth)}
        onPointerLeave={() => setPointer(undefined)}
      >
        <path d="M0 0h100M0 50h100M0 100h100" />
        {series.map(({ name, tone, values }) => (
          <g key={name} class={tone}>
            <Shape values={values} top={top} />
          </g>
        ))}
        {pointer !== undefined && <line x1={100 * pointer} x2={100 * pointer} y2={100} />}
      </svg>
      <div class="x-axis" aria-hidden="true">
        <span>{times[0]}</span>
        <span>{times[times.length >> 1]}</span>
        <span>{times.at(-1)}</span>
      </div>
    </figure>
  )
}

export function Sparkline({ values }: { values: number[] }) {
  return (
    <svg class="plot sparkline accent" viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
      <Area values={values} top={1.3 * Math.max(1, ...values)} />
    </svg>
  )
}

/** Meter draws a bar for a ratio between 0 and 1 next to its value. */
export function Meter({ share, children }: { share: number; children: ComponentChildren }) {
  return (
    <span class="meter">
      {children}
      <span class="track">
        <span style={{ width: percent(share || 0) }} />
      </span>
    </span>
  )
}
