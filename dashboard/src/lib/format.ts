const digits = (value: number) =>
  value.toLocaleString('en', { maximumFractionDigits: Math.abs(value) < 10 ? 2 : Math.abs(value) < 100 ? 1 : 0 })

export const formatNumber = (value: number) =>
  value !== 0 && Math.abs(value) < 0.01 ? value.toLocaleString('en', { maximumSignificantDigits: 2 }) : digits(value)

export function formatBytes(bytes: number): string {
  const exponent = Math.max(0, Math.min(5, Math.floor(Math.log2(Math.abs(bytes) || 1) / 10)))
  return `${digits(bytes / 1024 ** exponent)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][exponent]}`
}

/** Formats CPU as Kubernetes does: millicores below one core. */
export const formatCores = (cores: number) =>
  cores === 0 ? '0' : cores < 1 ? `${digits(cores * 1000)}m` : `${digits(cores)} ${cores === 1 ? 'core' : 'cores'}`

export const formatPercent = (fraction: number) =>
  `${fraction > 0 && fraction < 0.005 ? '<1' : Math.round(fraction * 100)}%`

/** Formats a duration with its largest unit, such as "5m". */
export function formatDuration(seconds: number): string {
  if (seconds > 0 && seconds < 1) return `${digits(seconds * 1000)}ms`
  if (seconds < 60) return `${Math.max(0, Math.floor(seconds))}s`
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m`
  if (seconds < 48 * 3600) return `${Math.floor(seconds / 3600)}h`
  if (seconds < 730 * 86400) return `${Math.floor(seconds / 86400)}d`
  return `${Math.floor(seconds / 86400 / 365)}y`
}

/** Formats a configured duration without rounding it down, such as "1h30m". */
export function formatPeriod(seconds: number): string {
  const parts = { d: seconds / 86400, h: (seconds / 3600) % 24, m: (seconds / 60) % 60, s: seconds % 60 }
  const used = Object.entries(parts).filter(([, amount]) => amount >= 1)
  return used.map(([unit, amount]) => Math.floor(amount) + unit).join('') || formatDuration(seconds)
}

const dateTime = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium', hourCycle: 'h23' })

export const formatDateTime = (time: string | number) => dateTime.format(new Date(time))

/** Returns "1 pod" or "3 pods". */
export const count = (n: number, noun: string, plural = `${noun}s`) =>
  `${n.toLocaleString('en')} ${n === 1 ? noun : plural}`

/** Parses a Kubernetes quantity such as "250m" or "1Gi". It returns NaN for anything else. */
export function parseQuantity(quantity: string | undefined): number {
  const [, number, suffix = ''] = /^([+-]?[\d.]+(?:[eE][+-]?\d+)?)([numkMGTPE]|[KMGTPE]i)?$/.exec(quantity ?? '') ?? []
  if (suffix.endsWith('i')) return Number(number) * 1024 ** ('KMGTPE'.indexOf(suffix.charAt(0)) + 1)
  return Number(number) * 1000 ** ('num kMGTPE'.indexOf(suffix || ' ') - 3)
}

export function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  const binary = atob(text)
  const bytes = new Uint8Array(binary.length)
  for (let i = 0; i < binary.length; i++) bytes[i] = binary.charCodeAt(i)
  return bytes
}

/** Encodes text as a Secret's value. */
export const encodeBase64 = (text: string) =>
  btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(''))

/** Decodes a protobuf bytes field or a Secret's value as UTF-8. */
export const decodeBase64 = (text: string, decoder = new TextDecoder()) => decoder.decode(fromBase64(text))

/** Decodes base64 without loss. It returns undefined for binary data. */
export function decodeText(base64: string): string | undefined {
  try {
    return decodeBase64(base64, new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }))
  } catch {
    return undefined
  }
}

/** Turns a message of the server into a sentence. */
export const sentence = (message: string) => message.replace(/^./, (first) => first.toUpperCase()).replace(/\.?$/, '.')
