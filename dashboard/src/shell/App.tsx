import { SearchX } from 'lucide-react'
import { lazy } from 'react'
import { RouterProvider } from 'react-aria-components'
import { Route, Switch, useLocation } from 'wouter'
import { session } from '../api/session'
import { useStore } from '../lib/store'
import { Invitation } from '../screens/login/Invitation'
import { Login } from '../screens/login/Login'
import { Overview } from '../screens/overview/Overview'
import { ButtonLink } from '../ui/Button'
import { Page } from '../ui/Page'
import { Empty } from '../ui/States'
import { Toasts } from '../ui/Toasts'
import { Shell } from './Shell'

/** Each screen reads its parameters with useParams. */
const screens = Object.entries({
  '/alerts': lazy(() => import('../screens/alerts/Alerts')),
  '/applications': lazy(() => import('../screens/applications/Applications')),
  '/applications/:resource/:namespace/:name': lazy(() => import('../screens/applications/Application')),
  '/backups': lazy(() => import('../screens/backups/Backups')),
  '/changes': lazy(() => import('../screens/changes/Changes')),
  '/cluster': lazy(() => import('../screens/cluster/Cluster')),
  '/create': lazy(() => import('../screens/edit/Create')),
  '/deploy': lazy(() => import('../screens/deploy/Deploy')),
  '/deploy/:resource/:namespace/:name': lazy(() => import('../screens/deploy/Configure')),
  '/edit/:resource/:namespace/:name': lazy(() => import('../screens/edit/Edit')),
  '/logs': lazy(() => import('../screens/logs/Logs')),
  '/metrics': lazy(() => import('../screens/metrics/Metrics')),
  '/nodes': lazy(() => import('../screens/nodes/Nodes')),
  '/nodes/:name': lazy(() => import('../screens/nodes/Node')),
  '/pods': lazy(() => import('../screens/pods/Pods')),
  '/pods/:namespace/:name': lazy(() => import('../screens/pods/Pod')),
  '/projects/:kind/:namespace/:name': lazy(() => import('../screens/projects/ProjectPage')),
  '/registries': lazy(() => import('../screens/registries/Registries')),
  '/resources': lazy(() => import('../screens/resources/Resources')),
  '/resources/:resource': lazy(() => import('../screens/resources/ResourceList')),
  '/resources/:resource/:namespace/:name': lazy(() => import('../screens/resources/ObjectDetails')),
  '/users': lazy(() => import('../screens/users/Users')),
  '/volumes': lazy(() => import('../screens/volumes/Volumes')),
  '/volumes/:namespace/:name': lazy(() => import('../screens/volumes/Volume')),
})

const NotFound = () => (
  <Page title="Page not found">
    <Empty
      icon={SearchX}
      title="There is no page at this address"
      action={<ButtonLink href="/">Go to the overview</ButtonLink>}
    />
  </Page>
)

export function App() {
  const [path, navigate] = useLocation()
  const loggedIn = useStore(session) !== null
  if (path === '/invitation') return <Invitation />
  if (!loggedIn || path === '/login') return <Login />
  return (
    <RouterProvider navigate={navigate}>
      <Shell>
        <Switch>
          <Route path="/" component={Overview} />
          {screens.map(([pattern, screen]) => (
            <Route key={pattern} path={pattern} component={screen} />
          ))}
          <Route component={NotFound} />
        </Switch>
      </Shell>
      <Toasts />
    </RouterProvider>
  )
}
