/**
 * The intended rights of every route. api/access/route-rights.test.ts compares the product with this table, and
 * docs/reference/http-api.md prints it. It is written by hand, so that `npm run docs` cannot approve a change of rights.
 *
 * Columns: path | methods | required rights | rights that change the response | results of four tokens under `--acl deny`.
 * The tokens are none, a narrow one, an operator's and a tenant's, as in that test. `yes`: served in full, or with the tenant's own. `no`: permission
 * denied. `part`: only the readable entries. `empty`: no entries. A number is the status that every token gets.
 */
const rows = `
/ | GET | - | - | yes yes yes yes
/debug/pprof/* | GET | - | - | 501 501 501 501
/debug/pprof/heap | GET | operator:read | - | no no yes no
/debug/pprof/profile | GET | operator:read | - | no no yes no
/v1/acl/auth-method | PUT POST | acl:write | - | no no no no
/v1/acl/auth-method/* | GET | acl:read | - | no no no no
/v1/acl/auth-method/* | PUT POST DELETE | acl:write | - | no no no no
/v1/acl/auth-methods | GET | acl:read | - | no no no no
/v1/acl/binding-rule | PUT POST | acl:write | - | no no no no
/v1/acl/binding-rule/* | GET | acl:read | - | no no no no
/v1/acl/binding-rule/* | PUT POST DELETE | acl:write | - | no no no no
/v1/acl/binding-rules | GET | acl:read | - | no no no no
/v1/acl/bootstrap | PUT | - | - | no no no no
/v1/acl/login | POST | - | - | 403 403 403 403
/v1/acl/logout | POST | - | - | no no no no
/v1/acl/policies | GET | acl:read | - | no no no no
/v1/acl/policy | PUT POST | acl:write | - | no no no no
/v1/acl/policy/* | GET | acl:read | - | no no no no
/v1/acl/policy/* | PUT POST DELETE | acl:write | - | no no no no
/v1/acl/policy/name/* | GET | acl:read | - | no no no no
/v1/acl/replication | GET | - | - | yes yes yes yes
/v1/acl/role | PUT POST | acl:write | - | no no no no
/v1/acl/role/* | GET | acl:read | - | no no no no
/v1/acl/role/* | PUT POST DELETE | acl:write | - | no no no no
/v1/acl/role/name/* | GET | acl:read | - | no no no no
/v1/acl/roles | GET | acl:read | - | no no no no
/v1/acl/templated-policies | GET | acl:read | - | no no no no
/v1/acl/templated-policy/name/* | GET | acl:read | - | no no no no
/v1/acl/templated-policy/preview/* | POST | acl:read | - | no no no no
/v1/acl/token | PUT POST | acl:write | - | no no no no
/v1/acl/token/* | GET | acl:read | acl:write | no no no no
/v1/acl/token/* | PUT POST DELETE | acl:write | - | no no no no
/v1/acl/token/self | GET | - | - | yes yes yes yes
/v1/acl/tokens | GET | acl:read | acl:write | no no no no
/v1/agent/check/deregister/* | GET PUT | service:write | - | no yes no yes
/v1/agent/check/fail/* | GET PUT | service:write | - | no yes no yes
/v1/agent/check/pass/* | GET PUT | service:write | - | no yes no yes
/v1/agent/check/register | PUT | service:write | - | no yes no yes
/v1/agent/check/update/* | PUT | service:write | - | no yes no yes
/v1/agent/check/warn/* | GET PUT | service:write | - | no yes no yes
/v1/agent/checks | GET | - | service:read | empty part yes yes
/v1/agent/connect/* | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/agent/connect/ca/roots | GET | - | - | yes yes yes yes
/v1/agent/force-leave/* | PUT | operator:write | node:read | no no yes no
/v1/agent/health/service/id/* | GET | service:read | - | no yes yes yes
/v1/agent/health/service/name/* | GET | service:read | - | no yes yes yes
/v1/agent/host | GET | operator:read | - | no no yes no
/v1/agent/join/* | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/agent/leave | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/agent/maintenance | PUT | node:write | - | no no yes no
/v1/agent/members | GET | - | node:read | empty yes yes yes
/v1/agent/metrics | GET | agent:read | - | no no yes no
/v1/agent/metrics/stream | GET | agent:read | - | no no yes no
/v1/agent/monitor | GET | agent:read | - | no no yes no
/v1/agent/reload | PUT | agent:write | - | no no yes no
/v1/agent/self | GET | agent:read | - | no no yes yes
/v1/agent/service/* | GET | service:read | - | no yes yes yes
/v1/agent/service/deregister/* | GET PUT | service:write | - | no yes no yes
/v1/agent/service/maintenance/* | PUT | service:write | - | no yes no yes
/v1/agent/service/register | PUT | service:write | - | no yes no yes
/v1/agent/services | GET | - | service:read | empty part yes yes
/v1/agent/token/* | PUT | agent:write | - | no no yes no
/v1/agent/version | GET | - | agent:read | yes yes yes yes
/v1/catalog/connect/* | GET | - | node:read service:read | empty yes yes yes
/v1/catalog/datacenters | GET | - | - | yes yes yes yes
/v1/catalog/deregister | PUT | service:write | - | no yes no yes
/v1/catalog/gateway-services/* | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/catalog/node-services/* | GET | - | node:read service:read | empty part yes yes
/v1/catalog/node/* | GET | - | node:read service:read | empty part yes yes
/v1/catalog/nodes | GET | - | node:read | empty yes yes yes
/v1/catalog/register | PUT | service:write | node:read | no yes no yes
/v1/catalog/service/* | GET | - | node:read service:read | empty yes yes yes
/v1/catalog/services | GET | - | service:read | empty part yes yes
/v1/config | GET | - | - | yes yes yes yes
/v1/config/* | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/connect/* | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/connect/ca/roots | GET | - | - | yes yes yes yes
/v1/coordinate/datacenters | GET | - | node:read | empty yes yes yes
/v1/coordinate/node/* | GET | - | node:read | empty yes yes yes
/v1/coordinate/nodes | GET | - | node:read | empty yes yes yes
/v1/coordinate/update | PUT | node:write | - | no no yes no
/v1/discovery-chain/* | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/enumerate | GET | operator:read | - | no no yes no
/v1/event/fire/* | PUT | event:write | - | no no no yes
/v1/event/fire/_rexec | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/event/list | GET | - | event:read | empty empty empty yes
/v1/exported-services | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/health/checks/* | GET | - | node:read service:read | empty yes yes yes
/v1/health/connect/* | GET | - | node:read service:read | empty yes yes yes
/v1/health/ingress/* | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/health/node/* | GET | - | node:read service:read | empty part yes yes
/v1/health/service/* | GET | - | node:read service:read | empty yes yes yes
/v1/health/state/* | GET | - | node:read service:read | empty part yes yes
/v1/heddle/acl/rights | GET | - | - | yes yes yes yes
/v1/heddle/addresses/* | GET | operator:read | node:read service:read | no no yes yes
/v1/heddle/admitted | GET | operator:read | - | no no yes no
/v1/heddle/admitted/* | DELETE | operator:write | - | no no yes no
/v1/heddle/apply | POST | operator:write | - | no no yes yes
/v1/heddle/authority | GET | operator:read | - | no no yes no
/v1/heddle/authority/reset | POST | operator:write | - | no no yes no
/v1/heddle/authority/rotation | POST | operator:write | - | no no yes no
/v1/heddle/backup | GET | acl:write operator:write | - | no no no no
/v1/heddle/backups | POST DELETE | operator:write | - | no no yes no
/v1/heddle/peers | GET | operator:read | - | no no yes yes
/v1/heddle/peers | POST | operator:write | - | no no yes yes
/v1/heddle/peers/* | PUT DELETE | operator:write | - | no no yes yes
/v1/heddle/bgp/peers | GET | operator:read | - | no no yes no
/v1/heddle/bgp/peers | POST | operator:write | - | no no yes no
/v1/heddle/bgp/peers/* | PUT DELETE | operator:write | - | no no yes no
/v1/heddle/routes | GET | operator:read | - | no no yes no
/v1/heddle/routes | POST | operator:write | - | no no yes no
/v1/heddle/routes/* | GET | operator:read | - | no no yes no
/v1/heddle/routes/* | PUT DELETE | operator:write | - | no no yes no
/v1/heddle/public-addresses | GET | operator:read | - | no no yes no
/v1/heddle/public-addresses/kubernetes/* | DELETE | operator:write | - | no no yes no
/v1/heddle/public-addresses/released/* | DELETE | operator:write | - | no no 400 no
/v1/heddle/checks | GET | - | node:read service:read | empty part yes yes
/v1/heddle/consul/order | GET | - | - | yes yes yes no
/v1/heddle/consul/import | POST | acl:write operator:write | - | no no no no
/v1/heddle/consul/switch | POST | acl:write operator:write | - | no no no no
/v1/heddle/consul/finish | POST | acl:write operator:write | - | no no no no
/v1/heddle/containers | GET | operator:read | node:read service:read | no no yes yes
/v1/heddle/declaration/* | GET | operator:read | - | no no yes yes
/v1/heddle/discover | GET | - | node:read service:read | empty part yes yes
/v1/heddle/encryption | GET | operator:read | - | no no yes no
/v1/heddle/encryption | PUT | operator:write | - | no no yes no
/v1/heddle/lease-lengths | GET | operator:read | - | no no yes no
/v1/heddle/lease-lengths | PUT | operator:write | - | no no yes no
/v1/heddle/upgrade | GET | operator:read | - | no no yes no
/v1/heddle/upgrade/finish | POST | operator:write | - | no no yes no
/v1/heddle/explain | GET | agent:read | - | no no yes no
/v1/heddle/exports | GET | operator:read | - | no no yes no
/v1/heddle/exports | POST | operator:write | - | no no yes no
/v1/heddle/exports/* | DELETE | operator:write | - | no no yes no
/v1/heddle/history-rules | GET | - | key:read | empty part empty yes
/v1/heddle/history-rules/* | PUT DELETE | key:write | - | no yes no no
/v1/heddle/history/* | GET | key:read | - | no yes no yes
/v1/heddle/flows | GET | operator:read | node:read service:read | no no yes yes
/v1/heddle/intended-servers | PUT | operator:write | - | no no yes no
/v1/heddle/ipam | GET | operator:read | - | no no yes yes
/v1/heddle/key-owner/* | GET | key:read | - | no yes no yes
/v1/heddle/kv/* | GET | key:read | - | no yes no yes
/v1/heddle/kv/* | PUT DELETE | key:write | - | no yes no yes
/v1/heddle/leases | GET | agent:read | - | no no yes no
/v1/heddle/leave | POST | agent:write | - | no no yes no
/v1/heddle/links | GET | operator:read | - | no no yes no
/v1/heddle/links | POST | operator:write | - | no no yes no
/v1/heddle/links/* | DELETE | operator:write | - | no no yes no
/v1/heddle/networks | GET | operator:read | - | no no yes yes
/v1/heddle/networks | POST | operator:write | - | no no yes no
/v1/heddle/networks/* | PUT DELETE | operator:write | - | no no yes no
/v1/heddle/nodes | GET | operator:read | - | no no yes no
/v1/heddle/nodes/* | GET | operator:read | node:read service:read | no no yes no
/v1/heddle/nodes/* | DELETE | operator:write | - | no no yes no
/v1/heddle/openapi.json | GET | - | - | yes yes yes yes
/v1/heddle/plan | POST | operator:read | - | no no yes yes
/v1/heddle/policies | GET | operator:read | - | no no yes yes
/v1/heddle/policies | POST | operator:write | - | no no yes yes
/v1/heddle/policies/* | DELETE | operator:write | - | no no yes yes
/v1/heddle/policy-removals | POST | operator:write | - | no no yes yes
/v1/heddle/purge-plan | GET | agent:read | - | no no yes no
/v1/heddle/settle | GET | agent:read | - | no no yes no
/v1/heddle/recovery | GET | operator:read | - | no no yes no
/v1/heddle/recovery | POST DELETE | operator:write | - | no no yes no
/v1/heddle/relays | GET | operator:read | - | no no yes no
/v1/heddle/relays | PUT DELETE | operator:write | - | no no yes no
/v1/heddle/restore | PUT | key:write | acl:write | no yes no yes
/v1/heddle/revocations | POST | operator:write | - | no no yes no
/v1/heddle/server/leave | POST | operator:write | - | no no yes no
/v1/heddle/server/move | POST | operator:write | - | no no yes no
/v1/heddle/servers | GET | operator:read | - | no no yes no
/v1/heddle/servers/* | DELETE | operator:write | - | no no yes no
/v1/heddle/sets | GET | operator:read | - | no no yes yes
/v1/heddle/sets/* | DELETE | operator:write | - | no no yes yes
/v1/heddle/status | GET | agent:read | - | no no yes no
/v1/heddle/status/fabric | GET | operator:read | - | no no yes no
/v1/heddle/tenant-tokens | GET | acl:read | - | no no no yes
/v1/heddle/tenant-tokens | POST | acl:write | - | no no no yes
/v1/heddle/tenant-tokens/* | DELETE | acl:write | - | no no no yes
/v1/heddle/tenants | GET | operator:read | - | no no yes yes
/v1/heddle/tenants | POST | acl:write operator:write | - | no no no no
/v1/heddle/tenants/* | GET | operator:read | - | no no yes yes
/v1/heddle/tenants/* | PUT | operator:write | - | no no yes no
/v1/heddle/tenants/* | DELETE | acl:write operator:write | - | no no no no
/v1/heddle/tokens | GET POST | operator:write | - | no no yes no
/v1/heddle/tokens/* | DELETE | operator:write | - | no no yes no
/v1/heddle/trace | POST | operator:read | agent:write | no no yes yes
/v1/heddle/wait | GET | operator:read | - | no no yes yes
/v1/heddle/watch/checks | GET | - | node:read service:read | empty part yes yes
/v1/heddle/watch/checks/* | GET | - | node:read service:read | empty part yes yes
/v1/heddle/watch/kv/* | GET | - | key:read | empty yes empty yes
/v1/heddle/watch/nodes | GET | - | node:read | empty yes yes yes
/v1/heddle/watch/nodes/* | GET | - | node:read | empty yes yes yes
/v1/heddle/watch/services | GET | - | node:read service:read | empty part yes yes
/v1/heddle/watch/services/* | GET | - | node:read service:read | empty yes yes yes
/v1/hosts/* | GET | operator:read | - | no no yes no
/v1/imported-services | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/internal/* | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/kv | GET | - | key:read | empty part empty yes
/v1/kv | PUT | - | - | 400 400 400 400
/v1/kv | DELETE | key:write | - | no no no no
/v1/kv/* | GET | key:read | - | no yes no yes
/v1/kv/* | PUT DELETE | key:write | - | no yes no yes
/v1/operator/* | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/operator/autopilot/configuration | GET | operator:read | - | no no yes no
/v1/operator/autopilot/configuration | PUT | operator:write | - | no no yes no
/v1/operator/autopilot/health | GET | operator:read | - | no no yes no
/v1/operator/autopilot/state | GET | operator:read | - | no no yes no
/v1/operator/keyring | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/operator/raft/* | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/operator/raft/configuration | GET | operator:read | - | no no yes no
/v1/operator/usage | GET | operator:read | - | no no yes no
/v1/peering/* | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/peerings | GET PUT POST DELETE | - | - | 501 501 501 501
/v1/query | GET | - | query:read | empty empty empty yes
/v1/query | POST | query:write | operator:write | no no no yes
/v1/query/* | GET | query:read | - | no no no yes
/v1/query/* | PUT DELETE | query:write | - | no no no yes
/v1/services/* | GET | operator:read | - | no no yes no
/v1/session/create | PUT | session:write | - | no no no yes
/v1/session/destroy/* | PUT | session:write | - | no no no yes
/v1/session/info/* | GET | - | session:read | empty empty empty yes
/v1/session/list | GET | - | session:read | empty empty empty yes
/v1/session/node/* | GET | - | session:read | empty empty empty yes
/v1/session/renew/* | PUT | session:write | - | no no no yes
/v1/snapshot | GET PUT | acl:write | - | no no no no
/v1/status/leader | GET | - | - | yes yes yes yes
/v1/status/peers | GET | - | - | yes yes yes yes
/v1/txn | PUT | service:write | - | no yes no yes
/v1/version | GET | - | - | yes yes yes yes
`;

export interface RouteRights {
  readonly path: string;
  readonly methods: readonly string[];
  /** Such as `key:write`. Without them the request is refused. */
  readonly required: readonly string[];
  /** Without them the response leaves something out. */
  readonly optional: readonly string[];
  readonly results: readonly string[];
}

export const routeRights: readonly RouteRights[] = rows
  .trim()
  .split("\n")
  .map((row) => {
    const [[path = ""] = [], methods = [], required = [], optional = [], results = []] = row
      .split(" | ")
      .map((cell) => (cell === "-" ? [] : cell.split(" ")));
    return { path, methods, required, optional, results };
  });
