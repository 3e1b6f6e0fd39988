import { Link2 } from 'lucide-react'
import { resolveRange, type TimeRange } from '../../api/metrics'
import { Button } from '../../ui/Button'
import { Menu, MenuItem } from '../../ui/Menu'
import { rangeParameter } from '../../ui/Time'
import { toast } from '../../ui/Toasts'

function copyLink(range: TimeRange) {
  const url = new URL(location.href)
  url.searchParams.set('range', rangeParameter(range))
  navigator.clipboard.writeText(url.href).then(
    () => toast('Copied the link.'),
    () => toast('The browser does not allow access to the clipboard.', 'error'),
  )
}

export const Share = ({ range }: { range: TimeRange }) => (
  <Menu trigger={<Button icon={Link2}>Copy link</Button>}>
    <MenuItem onAction={() => copyLink(resolveRange(range))}>With this fixed time range</MenuItem>
    {'seconds' in range && (
      <MenuItem onAction={() => copyLink(range)}>{`Always the last ${rangeParameter(range)}`}</MenuItem>
    )}
  </Menu>
)
