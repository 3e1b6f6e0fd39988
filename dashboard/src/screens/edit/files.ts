const maxFileBytes = 4 << 20

/** Reads a file in UTF-8, or in UTF-16 as Windows PowerShell writes it. command can handle a file that is too large. */
export async function readFile(file: File, command: string) {
  if (file.size > maxFileBytes) throw new Error(`${file.name} is larger than 4 MiB. Use ${command} instead.`)
  const bytes = new Uint8Array(await file.arrayBuffer())
  const encoding = bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8'
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes).replace(/\r\n?/g, '\n')
  } catch {
    throw new Error(`${file.name} is not a text file in UTF-8 or UTF-16.`)
  }
}
