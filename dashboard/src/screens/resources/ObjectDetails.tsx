export default function ObjectDetails() {
  return null
}
