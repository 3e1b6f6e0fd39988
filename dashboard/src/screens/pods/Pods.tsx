export default function Pods() {
  return null
}
