/** `heddle up | server | agent`: turns flags into the options of a process and prints its startup summary. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { fabricDomains } from "../../base/addr/index.ts";
import { describeFault, FabricError, type Fault } from "../../base/errors/index.ts";
import {
  type AgentOptions,
  cniSocket,
  type HttpsOptions,
  LiveSetting,
  memberDirectory,
  openLog,
  type ProcessLog,
  parseHostPort,
  type Role,
  runsEtcd,
  type ServerOptions,
  standardError,
} from "../../daemon/index.ts";
import { type NameServer, parseForwardZone, parseNameServer } from "../../dns/index.ts";
import { startAgent, startServer, startUp } from "../../features/index.ts";
import { withDiskThreads } from "../../store/index.ts";
import { configPath, type Reread } from "../config/configured.ts";
import { processLimits } from "../config/limit-settings.ts";
import { dnsDomainsOption, idleZones } from "../dns-domains.ts";
import { dnsTtls } from "../dns-ttls.ts";
import { invocation } from "../invocation.ts";
import { clustersOption, nodeClusterOption } from "../kubernetes-options.ts";
import { type NamingFlags, namingSchemes } from "../naming-schemes.ts";
import {
  type AgentFlags,
  aclOption,
  aclTokenOption,
  defaultPoolOption,
  grpcAdvertiseOption,
  joinTokenOption,
  type ListeningFlags,
  nodeMetaOption,
  podNetworkOption,
  publicRangeOption,
  type ServerFlags,
  serverAddress,
  serviceRangeOption,
  share,
  storeAccess,
  wholeNumber,
} from "../options.ts";
import { type JoinFlags, serverJoinOption, withoutJoin } from "../server-join.ts";
import { sharedSettingsOption } from "../shared-settings.ts";
import { publicIpOption, wireguardOptions } from "../wireguard-options.ts";
import { runProcess } from "./run-process.ts";

export { loadParts } from "../../features/index.ts";

type UpFlags = AgentFlags &
  Pick<
    ServerFlags,
    "acl" | "aclInitialTokenFile" | "defaultPool" | "podPool" | "podBackend" | "serviceRange" | "publicRange"
  > & {
    readonly grpc?: string;
    readonly grpcAdvertise?: string;
  };
type SharingServerFlags = ServerFlags &
  JoinFlags & { readonly serverHttp?: string; readonly serverHttps?: string };
type JoiningFlags = AgentFlags & { readonly server?: readonly string[]; readonly learnServers?: boolean };

export async function up(
  given: UpFlags & JoinFlags,
  rereadGiven: Reread<UpFlags & JoinFlags>,
  asksToJoin: boolean,
  config?: string,
): Promise<void> {
  const flags: UpFlags = withoutJoin(given);
  const reread: Reread<UpFlags> = (use) => rereadGiven((now) => use(withoutJoin(now)));
  const joining = serverJoinOption(given, asksToJoin);
  const log = logOf(flags, "up");
  const storeFile = join(flags.dataDir, "store.sqlite");
  const store = `sqlite:${storeFile}`;
  const ignored = await ignoredStore(storeFile, config);
  if (ignored !== undefined) log.warn({}, describeFault(ignored));
  if (!joining.join && !existsSync(storeFile)) assertNoNode(given);
  await runProcess({
    role: "up",
    flags,
    reread,
    log,
    optionsOf: (now: UpFlags) => ({
      ...agentOptions(now, log),
      ...nodeClusterOption(now, "up"),
      ...clustersOption(now),
      ...mesosOption(now),
      ...aclOption(now),
      ...defaultPoolOption(now),
      ...podNetworkOption(now),
      ...serviceRangeOption(now),
      ...publicRangeOption(now),
      ...sharedSettingsOption(now),
      store,
      ...joining,
      ...(now.grpc !== undefined && grpcOptions({ ...now, grpc: now.grpc })),
    }),
    start: (options) => withDiskThreads(2, () => startUp(options)),
    problems: [...(ignored === undefined ? [] : [ignored]), ...idleSettings(flags)],
    live: liveOfAgent,
    where: {
      HTTP: `http://${flags.http}`,
      ...furtherPlaces(flags),
      DNS: flags.dns.join(", "),
      CNI: join(flags.runDir, cniSocket),
      ...(flags.grpc !== undefined && { gRPC: flags.grpc }),
      store: shownStore(store, flags.dataDir, joining),
    },
    // A further server may have got `acl: deny` with its join, and that policy refuses the examples.
    hint: flags.acl === "deny" || joining.join || runsEtcd(flags.dataDir) ? "" : firstSteps(flags),
  });
}

/**
 * Checks the key `store` of the configuration file, which `up` cannot follow. A fabric that exists goes on, because its
 * nodes depend on it; the result then describes the problem. @throws CLI_USAGE instead of founding one in the wrong store
 */
async function ignoredStore(storeFile: string, config: string | undefined): Promise<Fault | undefined> {
  if (config === undefined && !existsSync(configPath)) return undefined;
  const { ConfigFile } = await import("../config/config-file.ts");
  const file = ConfigFile.read(config ?? configPath);
  const configuredStore = file.text("store");
  if (configuredStore === undefined || configuredStore === `sqlite:${storeFile}`) return undefined;
  const problem = {
    summary: `${file.path} sets store, but heddle up has only its embedded store`,
    fix: "remove the key, or run heddle-server and heddle-agent",
  };
  if (existsSync(storeFile)) return problem;
  throw new FabricError("CLI_USAGE", `found a fabric: ${describeFault(problem)}`);
}

/** A new store would take the machine and its containers out of their fabric. @throws CLI_USAGE */
function assertNoNode({ server: [first] = [], dataDir }: JoinFlags): void {
  if (first === undefined || runsEtcd(dataDir) || !existsSync(join(dataDir, "identity"))) return;
  throw new FabricError("CLI_USAGE", `found a fabric: this machine is a node of the fabric at ${first}`, {
    fix: "use the unit heddle-agent, or run `heddle agent`",
  });
}

/** Packages choose the default (packaging/first-installation), which the configuration file overrides. */
function logOf({ logLevel, logFormat }: ListeningFlags, role: Role): ProcessLog {
  const byDefault = process.env["HEDDLE_DEFAULT_LOG_FORMAT"] === "text" ? "text" : undefined;
  return openLog(logLevel, role, standardError(logFormat ?? byDefault));
}

function withOwnAddresses(flags: SharingServerFlags): ServerFlags {
  const { serverHttp: http = flags.http, serverHttps: https = flags.https } = flags;
  return { ...withoutJoin(flags), http, ...(https !== undefined && { https }) };
}

export async function server(
  given: SharingServerFlags,
  rereadGiven: Reread<SharingServerFlags>,
  asksToJoin: boolean,
): Promise<void> {
  const joining = serverJoinOption(given, asksToJoin);
  const flags = withOwnAddresses(given);
  const reread: Reread<ServerFlags> = (use) => rereadGiven((now) => use(withOwnAddresses(now)));
  const log = logOf(flags, "server");
  const storeOf = ({ store, dataDir }: ServerFlags) => store ?? `sqlite:${join(dataDir, "store.sqlite")}`;
  await runProcess({
    role: "server",
    flags,
    reread,
    log,
    optionsOf: (now: ServerFlags): ServerOptions => ({
      runDir: now.runDir,
      dataDir: now.dataDir,
      datacenter: now.datacenter,
      insecure: now.insecure ?? false,
      ...clustersOption(now),
      ...mesosOption(now),
      ...aclOption(now),
      ...defaultPoolOption(now),
      ...podNetworkOption(now),
      ...serviceRangeOption(now),
      ...publicRangeOption(now),
      ...sharedSettingsOption(now),
      store: storeOf(now),
      ...joining,
      storeAccess: storeAccess(now),
      limits: processLimits(now.limits, storeOf(now)),
      http: parseHostPort("--http", now.http),
      ...httpsOption(now),
      ...(now.httpHost && { httpHosts: now.httpHost }),
      ...dnsDomainsOption(now),
      ...(now.consulNamespace && { consulNamespace: now.consulNamespace }),
      ...grpcOptions(now),
      log,
    }),
    start: startServer,
    live: {},
    where: {
      HTTP: `http://${flags.http}`,
      ...furtherPlaces(flags),
      gRPC: flags.grpc,
      store: shownStore(storeOf(flags), flags.dataDir, joining),
    },
  });
}

/** Returns where a server listens for other machines, and how they reach it. */
function grpcOptions(
  flags: Pick<ServerFlags, "grpc" | "grpcAdvertise" | "publicAddress">,
): Pick<ServerOptions, "grpc" | "grpcAdvertise" | "publicIp"> {
  const grpc = parseHostPort("--grpc", flags.grpc);
  return { grpc, ...grpcAdvertiseOption(flags, grpc.port), ...publicIpOption(flags) };
}

/** The file of an embedded store only names the etcd to which it has moved. */
function shownStore(store: string, dataDir: string, { join: token }: { readonly join?: unknown }): string {
  const hasMoved = store.startsWith("sqlite:") && (token || runsEtcd(dataDir));
  return hasMoved ? `etcd of the servers, in ${memberDirectory(dataDir)}` : store;
}

export async function agent(flags: JoiningFlags, reread: Reread<JoiningFlags>): Promise<void> {
  const log = logOf(flags, "agent");
  await runProcess({
    role: "agent",
    flags,
    reread,
    log,
    optionsOf: (now: JoiningFlags) => ({
      ...agentOptions(now, log),
      ...nodeClusterOption(now, "agent"),
      servers: serversOf(now),
      learnsServers: now.learnServers ?? true,
    }),
    start: (options) => withDiskThreads(1, () => startAgent(options)),
    problems: idleSettings(flags),
    live: liveOfAgent,
    where: {
      HTTP: `http://${flags.http}`,
      ...furtherPlaces(flags),
      DNS: flags.dns.join(", "),
      CNI: join(flags.runDir, cniSocket),
      server: serversOf(flags).join(", "),
    },
  });
}

/** The configuration file may list the servers, so commander cannot require the flag. @throws CLI_USAGE */
function serversOf({ server: servers = [] }: JoiningFlags): readonly string[] {
  if (servers.length > 0) return servers.map(serverAddress);
  throw new FabricError(
    "CLI_USAGE",
    "start heddle agent: no server is set; add --server HOST:PORT, or `server: HOST:PORT` in the configuration file",
  );
}

export const liveOfAgent = {
  aclTokenFile: (next: AgentSettings, { aclToken }: AgentSettings) => {
    aclToken?.set(next.aclToken?.current ?? "");
    return true;
  },
  aclDnsTokenFile: (next: AgentSettings, { aclDnsToken }: AgentSettings) => {
    aclDnsToken?.set(next.aclDnsToken?.current ?? "");
    return true;
  },
  /** The DNS server reads this list again every few seconds. */
  upstream: ({ upstream: next }: AgentSettings, { upstream }: AgentSettings) => {
    if (!next || !upstream) return next === upstream;
    upstream.splice(0, upstream.length, ...next);
    return true;
  },
};

/** @throws CLI_USAGE, DAEMON_OPTION_INVALID */
function httpsOption(flags: ListeningFlags): { readonly https?: HttpsOptions } {
  const { https, httpsCert: certFile, httpsKey: keyFile, httpsClientCa: clientCaFile } = flags;
  if ((certFile === undefined) !== (keyFile === undefined))
    throw new FabricError("CLI_USAGE", "read --https-cert and --https-key: give both or none");
  if (https === undefined) {
    if (certFile === undefined && clientCaFile === undefined) return {};
    throw new FabricError(
      "CLI_USAGE",
      "read --https-cert and --https-client-ca: the listen address is missing; add one, for example --https 0.0.0.0:8501",
    );
  }
  return {
    https: {
      listen: parseHostPort("--https", https),
      ...(certFile !== undefined && keyFile !== undefined && { certFile, keyFile }),
      ...(clientCaFile !== undefined && { clientCaFile }),
    },
  };
}

function furtherPlaces({
  https,
  plainHttp,
}: Pick<AgentFlags, "https" | "plainHttp">): Record<string, string> {
  return {
    ...(https !== undefined && { HTTPS: `https://${https}` }),
    ...(plainHttp !== undefined && { "plain HTTP": plainHttp.map((each) => `http://${each}`).join(", ") }),
  };
}

function forwardZonesOf({ forward = [] }: AgentFlags) {
  return forward.map(parseForwardZone);
}

function idleSettings(flags: AgentFlags): readonly Fault[] {
  const own = [...fabricDomains(dnsDomainsOption(flags).dnsDomains), ...Object.values(namingSchemes(flags))];
  return idleZones(forwardZonesOf(flags), own);
}

/** Returns the domain of the Mesos-DNS HTTP interface, if that is enabled. */
function mesosOption(flags: NamingFlags): {
  readonly mesosDomain?: string;
} {
  const { mesos } = namingSchemes(flags);
  return mesos === undefined ? {} : { mesosDomain: mesos };
}

type AgentSettings = Omit<AgentOptions, "servers" | "upstream"> & { readonly upstream?: NameServer[] };

/** @throws CLI_USAGE, DAEMON_OPTION_INVALID, FILES_READ_FAILED */
function agentOptions(flags: AgentFlags, log: ProcessLog): AgentSettings {
  const {
    runDir,
    dataDir,
    datacenter,
    zone,
    node,
    advertise,
    docker,
    dockerPluginDir,
    enableScripts = false,
    insecure = false,
  } = flags;
  const { dnsTlsCert: certFile, dnsTlsKey: keyFile } = flags;
  if ((certFile === undefined) !== (keyFile === undefined)) {
    throw new FabricError("CLI_USAGE", "read --dns-tls-cert and --dns-tls-key: give both or none");
  }
  return {
    runDir,
    dataDir,
    datacenter,
    zone,
    enableScripts,
    ...(flags.enableLocalScripts && { enableLocalScripts: true }),
    ...(flags.scriptUser !== undefined && { scriptUser: flags.scriptUser }),
    ...(flags.containerChecks && { containerChecks: flags.containerChecks }),
    ...(flags.fastPath !== undefined && { fastPath: flags.fastPath }),
    ...(flags.fastPathHarmless && { fastPathHarmless: flags.fastPathHarmless.map(parseRuleName) }),
    servicesDir: flags.servicesDir,
    insecure,
    ...(node !== undefined && { node }),
    nodeMeta: nodeMetaOption(flags),
    ...joinTokenOption(flags),
    ...(advertise !== undefined && { advertise }),
    ...(flags.upstream && { upstream: flags.upstream.map(parseNameServer) }),
    forwardZones: forwardZonesOf(flags),
    ...(certFile !== undefined &&
      keyFile !== undefined && {
        dnsTls: { certFile, keyFile, port: wholeNumber("--dns-tls-port", flags.dnsTlsPort, 1, 65_535) },
      }),
    aclToken: new LiveSetting(aclTokenOption("--acl-token-file", flags.aclTokenFile)),
    aclDnsToken: new LiveSetting(aclTokenOption("--acl-dns-token-file", flags.aclDnsTokenFile)),
    ...(docker !== false && { docker }),
    ...(flags.dockerTags && { dockerTags: flags.dockerTags }),
    ...(flags.registratorVariables && { registratorVariables: true }),
    ...(dockerPluginDir !== undefined && { dockerPluginDir }),
    dockerGraceMs: wholeNumber("--docker-grace", flags.dockerGrace, 1, 3600) * 1000,
    http: parseHostPort("--http", flags.http),
    ...httpsOption(flags),
    ...(flags.httpHost && { httpHosts: flags.httpHost }),
    ...dnsDomainsOption(flags),
    ...(flags.consulNamespace && { consulNamespace: flags.consulNamespace }),
    ...(flags.plainHttp && { plainHttp: flags.plainHttp.map((text) => parseHostPort("--plain-http", text)) }),
    ...(flags.plainHttpAgentToken && { sharesToken: true }),
    ...(flags.isBesideConsul && { isBesideConsul: true }),
    dns: parseHostPort("--dns", flags.dns[0]),
    furtherDns: flags.dns.slice(1).map((text) => parseHostPort("--dns", text)),
    answers: {
      panicThreshold: share("--panic-threshold", flags.panicThreshold),
      subsetMax: wholeNumber("--subset", flags.subset, 0, 65_535),
      flapDamping: flags.flapDamping ?? false,
      ttl: dnsTtls(flags),
      namingSchemes: { ...namingSchemes(flags), ...(flags.stubZones && { skydnsStubs: true }) },
    },
    vxlanPort: wholeNumber("--vxlan-port", flags.vxlanPort, 1, 65_535),
    wireguard: wireguardOptions(flags),
    limits: processLimits(flags.limits),
    log,
  };
}

function firstSteps({ http, dns }: AgentFlags): string {
  const [dnsHost = "", dnsPort = ""] = dns[0].split(/:(?=\d+$)/);
  const heddle = invocation();
  return `
Next steps, in another terminal:

  open the web page
    http://${http}/ui/
  connect a Docker container, and find it by name
    ${heddle} network create shop --docker
    docker run -d --network shop --dns 169.254.1.1 -l heddle.service=shop nginx
    ${heddle} dns shop.service.consul
  write a key and read it back
    curl -X PUT -d hello http://${http}/v1/kv/greeting && ${heddle} kv get greeting
  register a service and find it by name
    curl -X PUT -d '{"Name":"web","Address":"127.0.0.1","Port":8080}' http://${http}/v1/agent/service/register
    dig +short @${dnsHost} -p ${dnsPort} web.service.consul
  connect other container runtimes (CNI)
    ${heddle} cni install && ${heddle} ipam show
  see problems and their fixes, and all commands
    ${heddle} status && ${heddle} --help

Ctrl-C stops Heddle, and containers stay connected. \`${heddle} down --purge\` undoes its changes to this host's network.
`;
}

function parseRuleName(name: string): string {
  if (/^[\w.-]+\/[\w.-]+\/[0-9a-f]{6}$/.test(name)) return name;
  throw new FabricError(
    "CLI_USAGE",
    `read --fast-path-harmless: ${JSON.stringify(name)} is not a rule's name such as filter/FORWARD/3fa9c1; copy it from \`heddle doctor\``,
  );
}
