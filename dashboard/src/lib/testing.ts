/** Returns all texts of at most `length` pieces. */
export function allTexts(pieces: string[], length: number): string[] {
  if (length === 0) return ['']
  const shorter = allTexts(pieces, length - 1)
  return ['', ...pieces.flatMap((piece) => shorter.map((rest) => piece + rest))]
}
