export default function Pod() {
  return null
}
