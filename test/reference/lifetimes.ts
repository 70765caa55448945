/**
 * Everything that expires, wraps or accumulates. The figures come from the product's constants. Each row names the test
 * that reaches its end, and test/rules/lifetimes.test.ts checks that this exists.
 *
 * The mark † stands for a deletion by age, which needs two clocks to agree: the wall clock must be past the record's end,
 * and the servers must have run for its whole lifetime (`store/running-time.ts`). A restore starts that count again.
 */

import { linkLimits } from "../../control/federation/limits.ts";
import { authorityLifeMs } from "../../control/trust/authority.ts";
import { trustLimits as trust } from "../../control/trust/limits.ts";
import { tlsListenerLimits } from "../../control/trust/tls-listener.ts";
import { learningLimits, fabricStatusLimits as status } from "../../daemon/process/limits.ts";
import { backupLimits } from "../../daemon/server/backups/limits.ts";
import { memberLimits } from "../../daemon/server/replication/member/limits.ts";
import { dnsLimitDefaults as dns } from "../../dns/limits.ts";
import { dockerJournalLimits } from "../../features/docker/driver/journal.ts";
import { egressNameLimits as egress } from "../../features/egress-names/limits.ts";
import { flowLogLimits as flows } from "../../features/flow-log/collector/limits.ts";
import { ipamLimits as ipam } from "../../ipam/limits.ts";
import { registryLimits as registry } from "../../registry/limits.ts";
import { defaultStoreLimits as store } from "../../store/index.ts";
import { type Lifetime, mib, number, row, time } from "./lifetime-row.ts";

const warned = `The status warns for the last ${time(status.endWarningMs)}, or the last sixth of a shorter lifetime.`;

/** The table of docs/operations/certificates.md#what-expires, which omits the prefixes of records and the mark †. */
export const needingAPerson = [
  row(
    "the fabric's certificate authority",
    time(authorityLifeMs),
    `Run \`heddle ca rotate\`. The status warns ${time(status.authorityWarningMs)} ahead.`,
    "features/fabric-status/certificates",
    "the authority is a problem for its last 90 days, and a rotation ends that",
  ),
  row(
    "a token of ephemeral nodes (`trust/ephemeral-tokens/`)",
    `\`--ttl\`, at most ${time(trust.ephemeralTtlMaxMs)}; at most ${number(trust.ephemeralUsesMax)} joins`,
    `No more machines join, so put a new token into the template. ${warned} It also warns for the last sixth of ${number(status.templateTokenUsesMin)} or more joins. A token of less than ${time(status.templateTokenMinMs)} gets no warning. Deleted †.`,
    "test/long/clocks-and-ends",
    "the status warns two months before the tokens of a template, an agent and a set end",
  ),
  row(
    "the ACL token of an agent, or of a set",
    "without end, unless it has `--ttl`",
    `DNS loses its rights, or the servers stop restoring the set. ${warned}`,
    "test/long/clocks-and-ends",
    "the status warns two months before the tokens of a template, an agent and a set end",
  ),
  row(
    "your certificates: `--https-cert`, `--https-client-ca`, `--dns-tls-cert`, `--store-cert`, `--store-ca`",
    "as issued",
    `Replace the file; those of the store also need a restart. ${warned}`,
    "daemon/process/status/certificate-files-part",
    "a new file ends the warning, unless the process reads it only at its start",
  ),
];

const ofTrust = [
  row(
    "the certificate of a node or a link",
    time(trust.nodeCertificateMs),
    "It is renewed before, or as soon as a wrong clock makes it invalid. Connections stay open.",
    "test/long/ageing",
    "a week passes, and half of all stream ids, without a failed request, stream, lock or packet",
  ),
  row(
    "the certificates of a server, and of HTTPS and DNS over TLS",
    `${time(tlsListenerLimits.serverCertificateMs)} and ${time(trust.servingCertificateMs)}`,
    "The same.",
    "test/long/ageing",
    "a week passes, and half of all stream ids, without a failed request, stream, lock or packet",
  ),
  row(
    "the spare certificate with which the agent of a server reaches the other servers",
    time(trust.nodeCertificateMs),
    `A running server replaces it every ${time(learningLimits.spareRenewMs)}. If its member of etcd is lost after a longer stop, the agent waits for the repair.`,
    "test/e2e/server-without-member",
    "with a damaged record or a lost folder of its member, a server's agent uses the other servers",
  ),
  row(
    "the record of a node's key (`trust/issued/`, `trust/forgotten/`)",
    `${time(trust.returnWithinMs)} after its last certificate †`,
    "Deleted. A node that was away for so long needs a join token.",
    "control/trust/authority",
    "gets a new one for its key, for thirty days",
  ),
  row(
    "a step of a rotation of the authority",
    `at most ${time(trust.rotationStepMs)} †`,
    "The rotation continues without the nodes that are away.",
    "control/trust/authority",
    "continues after a day without a node that is off",
  ),
  row(
    "the bridge from a previous authority",
    time(trust.bridgeMs),
    "Servers stop sending it. Later rotations delete it.",
    "control/trust/authority",
    "sends a bridge for thirty days, and keeps the last ones beyond that",
  ),
  row(
    "a join token",
    `\`--ttl\`, at most ${time(trust.tokenTtlMaxMs)}`,
    "Refused, and deleted †. Nodes that have joined do not need it.",
    "daemon/server/singletons",
    "a server that restarts every two minutes deletes expired tokens and versions in the end",
  ),
  row(
    "any other ACL token, such as one from a login",
    `its TTL, at most ${time(registry.tokenLifetimeMaxMs)}, or without end`,
    "Refused, and deleted †.",
    "api/consul/routes/acl/tokens",
    "is deleted afterwards, also if the first attempt fails",
  ),
  row(
    "the revocation of a node (`trust/nodes/`)",
    "without end",
    "One number stays per name that an operator has revoked.",
    "control/trust/cluster-members",
    "the records that remain 31 days after the deletion of a member if %s",
  ),
  row(
    "the revocation of a node that Kubernetes has deleted (`trust/departed/`)",
    `${time(trust.nodeCertificateMs + trust.returnWithinMs)} †`,
    "Deleted, unless the name is in use again.",
    "control/trust/cluster-members",
    "the records that remain 31 days after the deletion of a member if %s",
  ),
  row(
    "the revocation of an ephemeral machine (`trust/revoked-machines/`)",
    "as long as its token",
    "Deleted with the token.",
    "daemon/server/ephemeral-sweep",
    "the record of a revoked machine is deleted with its expired token",
  ),
  row(
    "a node's WireGuard key",
    "`--wireguard-key-lifetime`",
    "The node replaces it while all nodes are connected. A wrong clock can only bring that forward.",
    "features/wireguard/key-change",
    "an old key is replaced while all nodes are up, and a young one needs no view",
  ),
  row(
    "a WireGuard peer",
    "without end, unless it has an expiry",
    "The gateway refuses it. Its record stays, and it works again after an extension.",
    "test/e2e/peers",
    "a peer with its own key expires, also without an agent, and works again with the same file after an extension",
  ),
];

const ofAddresses = [
  row(
    "the address that a node keeps for a container of Docker",
    `as long as the container, and then \`--docker-grace\`; ${number(dockerJournalLimits.keptAddressesMax)} per node`,
    "The record is deleted. Other containers get the address last, but before the node refuses one.",
    "features/docker/driver/kept-addresses",
    "the record of an address lasts as long as its container",
  ),
  row(
    "a node lease",
    `${time(ipam.ordinaryLeaseMs)} without a server; see \`heddle lease\``,
    "The node stops using its blocks, and takes them again when it returns. Its status warns after half of that time.",
    "daemon/agent/dataplane/dataplane",
    "a node whose node lease expired leaves the fabric, and returns as soon as a server renews it",
  ),
  row(
    "an ephemeral node (`trust/ephemeral-nodes/`)",
    `its lease of ${time(ipam.ephemeralLeaseMs)}; ${time(trust.unconnectedMaxMs)} if it never connects`,
    "The fabric forgets the node with all its records.",
    "daemon/server/ephemeral-sweep",
    "a vanished ephemeral node is forgotten when its lease ends, and an ordinary one stays",
  ),
  row(
    "the blocks of ended leases (`ipam/vacated/`)",
    `the last ${number(ipam.vacatedBlocksMax)} per network`,
    "The oldest lose their protection, and are handed out like any free block.",
    "ipam/authority/lease-lengths",
    "are remembered in one bounded record, which goes with the network",
  ),
  row(
    "the quarantine of an address",
    time(ipam.quarantineMs),
    "Another container can get the address.",
    "ipam/node/node-ipam",
    "allocate() skips addresses in quarantine, and reuses them after 30 s",
  ),
  row(
    "the address of a removed service",
    `${time(registry.serviceAddressHoldMs)} †`,
    "Another service can get it.",
    "registry/service-addresses/address-assigner",
    "a clock that is far ahead does not end the reservation of a removed service's address",
  ),
  row(
    "a released public address",
    "until no other one is free",
    "The oldest goes to another service.",
    "registry/public-addresses/plan-claim",
    "a released address returns to its owner, and goes to another one only when none is left, the oldest first",
  ),
  row(
    "the reservation of such an address for its tenant",
    `${time(registry.publicAddressHoldMs)} †`,
    "The services of other tenants can get it too.",
    "registry/public-addresses/holds",
    "the holding time of a public address ends only when the wall clock and the running time agree",
  ),
  row(
    "an address that a policy allows by name",
    `its TTL, from ${time(egress.admittedSecondsMin * 1000)} to ${time(egress.admittedSecondsMax * 1000)}`,
    "The next DNS answer admits it again.",
    "features/egress-names/egress-names",
    "an address stays for its TTL, within ten minutes and one day, and a new answer renews it",
  ),
];

const ofData = [
  row(
    "a session",
    `twice its TTL of at most ${time(registry.sessionTtlMaxMs)}, or as long as its node`,
    "Its locks are released.",
    "api/consul/session",
    "end after twice their TTL without renewal, and stay with it",
  ),
  row(
    "a lock delay",
    `at most ${time(registry.lockDelayMaxMs)}`,
    "The key can be locked again.",
    "api/consul/session",
    "nobody can lock the key during the lock delay, which does not depend on the wall clock",
  ),
  row(
    "a key with a TTL",
    `at most ${time(registry.kvTtlMaxMs)}`,
    "Deleted.",
    "registry/kv/kv-ttl",
    "exists until its TTL is over, then expires for streams and for blocking queries",
  ),
  row(
    "a TTL check",
    "its TTL",
    "It becomes critical until the next report.",
    "health/health-runner",
    "become critical without a report within the TTL, and recover with the next one",
  ),
  row(
    "a replaced version of a key",
    `the rule's age, ${time(registry.historyAgeDefaultMs)} by default and at most ${time(registry.historyAgeMaxMs)} †`,
    "Deleted.",
    "registry/history/history",
    "is limited by age, and keeps the versions needed to answer within that age",
  ),
  row(
    "all versions of keys",
    `${mib(registry.historyBytesMax)}, and at most ${number(registry.historyVersionsMax)} per key`,
    "The oldest are deleted.",
    "registry/history/history",
    "is limited by total size: the oldest versions are deleted first",
  ),
  row(
    "user events",
    `the last ${number(registry.eventsMax)}`,
    "The oldest is deleted.",
    "api/consul/event",
    "the oldest event is deleted when a new one exceeds the maximum",
  ),
  row(
    "the failover policy of a service without instances",
    `${time(linkLimits.failoverRememberMs)} †`,
    "Deleted.",
    "test/control/links",
    "policies outlive their instances for a limited time",
  ),
  row(
    "the report of a node",
    "as long as the node",
    "Deleted.",
    "daemon/server/reports/node-reports",
    "the report of a removed node is deleted",
  ),
  row(
    "the outcomes of backups",
    `those of ${number(backupLimits.backupServersMax)} servers`,
    "The oldest is dropped.",
    "daemon/server/backups/backup-log",
    "the log keeps the servers that reported last",
  ),
  row(
    "the files of `heddle-backup.timer`",
    "the 48 that were made last, whatever their dates",
    "The first is deleted, and so is the `.partial` file of a killed run. In a folder of your own, such a file stays.",
    "test/packages/debian",
    "the timer keeps the last 48 backups, even if a wrong clock has named the earlier ones",
  ),
  row(
    "the time of a server (`reports/clocks/`)",
    "while the server runs",
    "Another server deletes it.",
    "daemon/server/reports/server-clocks",
    "servers write their time every ten minutes, and delete the record of one that has stopped",
  ),
  row(
    "a name that a tenant holds (`tenant-names/`, `tenant-hosts/`)",
    "24 hours of running time after its last instance, or until the tenant is removed",
    "Until then, the name does not lead to the operator's service.",
    "registry/tenancy/name-holder",
    "a tenant holds a name from its first instance until a day after its last one",
  ),
  row(
    "the running time (`running-time`)",
    "without end",
    "Old marks are merged, so the record stays small.",
    "store/running-time",
    "ten years take fewer than 1,000 marks",
  ),
];

const ofMemory = [
  row(
    "the history of the embedded store",
    `${number(store.historyEventsMax)} changes or ${mib(store.historyBytesMax)}`,
    "A reader that is further behind loads the current state.",
    "registry/registry",
    "after compaction it loads again and reports what was deleted meanwhile",
  ),
  row(
    "the history of the servers' etcd",
    `${memberLimits.historyMinutes} min, in a database of ${mib(memberLimits.databaseBytesMax)}`,
    "etcd compacts it, and the servers defragment the database.",
    "daemon/server/replication/member/etcd-member",
    "a full database is compacted and defragmented, and takes writes again",
  ),
  row(
    "the changes for event streams",
    `${number(registry.changesMax)} or ${mib(registry.changeBytesMax)}`,
    "A stream cannot resume from an older revision.",
    "registry/change/change-log",
    "fails if it is too slow or requests a revision that is too old",
  ),
  row(
    "tombstones of deleted keys",
    `the last ${number(registry.tombstonesMax)}`,
    "The older half is dropped, and a blocking query may return once without a change.",
    "registry/kv/ordered-keys",
    "Tombstones drops the older half when full, and the floor covers the dropped revisions",
  ),
  row(
    "answers of upstream name servers",
    `their TTL, at most ${time(dns.forwardTtlSecondsMax * 1000)}`,
    "The agent asks again. A full cache drops answers earlier.",
    "dns/forward/forwarder",
    "returns TTLs reduced by the elapsed time, and stays within its limits",
  ),
  row(
    "refused and audited flows",
    `${time(flows.refusalKeepMs)}, and ${number(flows.flowsKeptMax)} per node`,
    "`heddle flows` stops showing them, and newer ones take their room.",
    "features/flow-log/agent/audit-log",
    "and that got no sample is reported as missing for an hour",
  ),
];

const ofCounters = [
  row(
    "the stream ids of a connection to a server or to etcd",
    "2^30 calls",
    "After half of them, new calls move to a new connection.",
    "control/grpc/call-sessions",
    "new calls move to the successor of a worn session, which closes after its last call",
  ),
  row(
    "revisions, indexes and epochs",
    "2^53",
    "It is not reached: 100,000 writes per second take more than 2,800 years.",
    "store/sqlite/sqlite-store",
    "keeps revisions exact up to 2^53",
  ),
  row(
    "numbers of netlink requests, of forwarded requests, and of the fast path's generations",
    "2^32",
    "They begin again at 1.",
    "base/queue/next-id",
    "nextId() begins again at 1 after the largest number of 32 bits",
  ),
  row(
    "the VXLAN id of a layer-2 network",
    "as long as the network",
    "It derives from the name, so no counter runs out.",
    "overlay/backends/bridge",
    "networks have different segments, which are the same on every node",
  ),
  row(
    "a timer of Node",
    "2^31 ms, about 25 days",
    "A longer delay is made of several timers.",
    "base/clock/system-clock",
    "a timer beyond Node's 25 days fires at its time",
  ),
];

export const lifetimes: readonly Lifetime[] = [
  needingAPerson,
  ofTrust,
  ofAddresses,
  ofData,
  ofMemory,
  ofCounters,
].flat();
