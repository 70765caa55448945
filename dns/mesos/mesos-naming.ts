/**
 * Mesos-DNS's naming scheme over the catalog. Two differences: only instances that answers may name count as tasks,
 * while Mesos-DNS names every running task, and TTLs are those of the catalog instead of 60 s.
 */
import { type Ip, isIp, parseIp } from "../../base/addr/index.ts";
import { changeKey, placeOf, type ServiceInstance } from "../catalog/catalog-reader.ts";
import type { FabricServer, NameMeaning, NamingQuestion, NamingScheme } from "../naming/naming-scheme.ts";
import { addressAnswers, addressRecord, nsRecord, record } from "../naming/records.ts";
import { answer, found, negative, type Resolution } from "../naming/resolution.ts";
import { serviceRecords, serviceTtl } from "../naming/service-records.ts";
import type { DnsRecord } from "../wire/message.ts";
import { isPlainName } from "../wire/name.ts";
import { rcodes, typeNumbers } from "../wire/numbers.ts";
import { type MesosName, parseMesosName } from "./mesos-name.ts";
import { canonicalLabel, frameworkOf, hasProtocol, portsOf, taskOfCanonical } from "./mesos-task.ts";

type Of<Kind extends MesosName["kind"]> = Extract<MesosName, { kind: Kind }>;

interface Tasks {
  readonly instances: readonly ServiceInstance[];
  readonly dependsOn: readonly string[];
}

export class MesosNaming implements NamingScheme {
  readonly name = "mesos";
  readonly domain: string;
  readonly #servers: () => readonly FabricServer[];

  /** @param servers the servers behind `leader` and `master`, with the connected one first */
  constructor(domain: string, servers: () => readonly FabricServer[]) {
    this.domain = domain;
    this.#servers = servers;
  }

  explain(labels: readonly string[]): NameMeaning {
    const { kind, ...parts } = parseMesosName(labels);
    const isService = kind === "service" || kind === "task" || kind === "scheduler";
    return { kind, parts, ttlReason: isService ? "the service TTL" : "the node TTL" };
  }

  async resolve(request: NamingQuestion): Promise<Resolution> {
    const { question, soa, labels, ttl, nameservers } = request;
    const name = parseMesosName(labels);
    switch (name.kind) {
      case "apex":
        return this.#resolveApex(request);
      case "nameserver":
        return answer(addressAnswers(question, ttl.nodeSeconds, nameservers), soa, []);
      case "servers":
        return this.#resolveServers(request, name);
      case "nodes":
        return this.#resolveNodes(request);
      case "node":
        return this.#resolveNode(request, name.name);
      case "scheduler":
        return this.#resolveScheduler(request, name);
      case "task":
        return this.#resolveTask(request, name);
      case "service":
        return this.#resolveService(request, name);
      case "empty":
        return negative(rcodes.NOERROR, soa, []);
      default:
        return name satisfies never;
    }
  }

  #resolveApex({ question, soa, ttl, nameservers }: NamingQuestion): Resolution {
    if (question.type === typeNumbers.SOA) return found([{ ...soa, name: question.name }], []);
    if (question.type !== typeNumbers.NS) return negative(rcodes.NOERROR, soa, []);
    const target = `ns1.${this.domain}`;
    const glue = nameservers.map((ip) => addressRecord(target, ttl.nodeSeconds, ip));
    return found([nsRecord(question.name, ttl.nodeSeconds, target)], [], glue);
  }

  /** The servers change without a catalog event, so answers with them are never cached. */
  #resolveServers(
    request: NamingQuestion,
    { which, isService }: Of<"servers">,
  ): Resolution | Promise<Resolution> {
    const { question, soa, ttl } = request;
    const all = this.#servers();
    const chosen = which === "leader" ? all.slice(0, 1) : which === "all" ? all : all.slice(which, which + 1);
    if (typeof which === "number" && chosen.length === 0) return negative(rcodes.NXDOMAIN, soa, []);
    if (isService) {
      if (question.type !== typeNumbers.SRV) return negative(rcodes.NOERROR, soa, []);
      const targetOf = ({ host }: FabricServer, i: number) =>
        isIp(host) ? `${which === "leader" ? "leader" : `master${i}`}.${this.domain}` : host;
      const answers = chosen.map((server, i) =>
        srv(question.name, ttl.nodeSeconds, targetOf(server, i), server.port),
      );
      const glue = chosen.flatMap((server, i) =>
        isIp(server.host) ? [addressRecord(targetOf(server, i), ttl.nodeSeconds, parseIp(server.host))] : [],
      );
      return answer(answers, soa, [], glue);
    }
    const ips = chosen.flatMap(({ host }) => (isIp(host) ? [parseIp(host)] : []));
    const [named] = chosen.filter(({ host }) => !isIp(host) && isPlainName(host));
    if (ips.length > 0 || !named) return answer(addressAnswers(question, ttl.nodeSeconds, ips), soa, []);
    const alias = record(question.name, ttl.nodeSeconds, { kind: "CNAME", target: named.host });
    return request.follow(named.host, [alias], []);
  }

  async #resolveNodes({ question, soa, ttl, catalog, datacenter }: NamingQuestion): Promise<Resolution> {
    const nodes = await catalog.nodes(datacenter);
    const ips = nodes.filter(({ up }) => up).flatMap(({ addresses }) => addresses);
    return answer(addressAnswers(question, ttl.nodeSeconds, ips), soa, [changeKey({ kind: "nodes" })]);
  }

  async #resolveNode(
    { question, soa, ttl, catalog, datacenter }: NamingQuestion,
    name: string,
  ): Promise<Resolution> {
    const node = await catalog.node(name, datacenter);
    const dependsOn = [changeKey({ kind: "node", name })];
    if (!node?.up) return negative(rcodes.NXDOMAIN, soa, dependsOn);
    return answer(addressAnswers(question, ttl.nodeSeconds, node.addresses), soa, dependsOn);
  }

  /** The scheduler is the service named like the framework. Names may exist below it even if it has no instances. */
  async #resolveScheduler(
    request: NamingQuestion,
    { framework, isService }: Of<"scheduler">,
  ): Promise<Resolution> {
    const { instances, dependsOn } = await readTasks(request, framework, () => true);
    if (instances.length === 0) return negative(rcodes.NOERROR, request.soa, dependsOn);
    return isService
      ? this.#ports(request, framework, { instances, dependsOn }, framework, false)
      : addresses(request, framework, { instances, dependsOn }, false);
  }

  async #resolveTask(request: NamingQuestion, { task, framework, onNode }: Of<"task">): Promise<Resolution> {
    const inFramework = (instance: ServiceInstance) => frameworkOf(instance) === framework;
    const tasks = await readTasks(request, task, inFramework);
    if (tasks.instances.length > 0) return addresses(request, task, tasks, onNode);
    const canonical = taskOfCanonical(task);
    if (canonical === undefined) return negative(rcodes.NXDOMAIN, request.soa, tasks.dependsOn);
    const one = await readTasks(
      request,
      canonical,
      (instance) => inFramework(instance) && canonicalLabel(canonical, instance) === task,
    );
    const dependsOn = [...tasks.dependsOn, ...one.dependsOn];
    if (one.instances.length === 0) return negative(rcodes.NXDOMAIN, request.soa, dependsOn);
    return addresses(request, canonical, { instances: one.instances, dependsOn }, onNode);
  }

  async #resolveService(request: NamingQuestion, name: Of<"service">): Promise<Resolution> {
    const { task, framework, protocol, portName, onNode } = name;
    const tasks = await readTasks(
      request,
      task,
      (instance) =>
        frameworkOf(instance) === framework &&
        hasProtocol(instance, protocol) &&
        portsOf(instance, portName).length > 0 &&
        (!onNode || placeOf(instance).kind === "node"),
    );
    if (tasks.instances.length === 0) return negative(rcodes.NXDOMAIN, request.soa, tasks.dependsOn);
    return this.#ports(request, task, tasks, framework, onNode, portName);
  }

  #ports(
    { question, soa, ttl }: NamingQuestion,
    task: string,
    { instances, dependsOn }: Tasks,
    framework: string,
    onNode: boolean,
    portName?: string,
  ): Resolution {
    if (question.type !== typeNumbers.SRV && question.type !== typeNumbers.ANY) {
      return negative(rcodes.NOERROR, soa, dependsOn);
    }
    const ttlSeconds = serviceTtl(ttl, task);
    const answers = new Map<string, DnsRecord>();
    const additionals = new Map<string, DnsRecord>();
    for (const instance of instances) {
      const place = placeOf(instance);
      const under = `${framework}${onNode ? ".slave" : ""}.${this.domain}`;
      const target = place.kind === "host" ? place.name : `${canonicalLabel(task, instance)}.${under}`;
      if (!isPlainName(target)) continue;
      for (const { port } of portsOf(instance, portName)) {
        const key = `${target}:${port}`;
        answers.set(key, srv(question.name, ttlSeconds, target, port, weightOf(instance)));
      }
      for (const ip of place.kind === "host" ? [] : place.addresses)
        additionals.set(`${target} ${ip}`, addressRecord(target, ttlSeconds, ip));
    }
    return answer([...answers.values()], soa, dependsOn, [...additionals.values()]);
  }
}

/** Returns the matching instances that answers may name. */
async function readTasks(
  { catalog, datacenter, forClient, choose }: NamingQuestion,
  service: string,
  matches: (instance: ServiceInstance) => boolean,
): Promise<Tasks> {
  const all = forClient((await catalog.service(service, datacenter)) ?? []).instances;
  const { instances, isPart } = choose(all.filter(matches));
  return { instances, dependsOn: isPart ? [] : [changeKey({ kind: "service", name: service })] };
}

function addresses(
  request: NamingQuestion,
  task: string,
  { instances, dependsOn }: Tasks,
  onNode: boolean,
): Resolution | Promise<Resolution> {
  const { question, soa, ttl, random, domain, datacenter } = request;
  const ttlSeconds = serviceTtl(ttl, task);
  if (onNode) {
    const ips = new Set<Ip>(instances.flatMap(({ nodeAddresses }) => nodeAddresses));
    return answer(addressAnswers(question, ttlSeconds, ips), soa, dependsOn);
  }
  // Ports are only available below `_tcp` and `_udp`.
  if (question.type === typeNumbers.SRV) return negative(rcodes.NOERROR, soa, dependsOn);
  const { answers, alias } = serviceRecords(
    { owner: question.name, type: question.type, domain, datacenter, ttlSeconds, random },
    instances,
  );
  return alias === undefined || question.type === typeNumbers.CNAME
    ? answer(answers, soa, dependsOn)
    : request.follow(alias, answers, dependsOn);
}

function weightOf({ weights, status }: ServiceInstance): number {
  return (status === "warning" ? weights?.warning : weights?.passing) ?? 1;
}

function srv(owner: string, ttlSeconds: number, target: string, port: number, weight = 1): DnsRecord {
  return record(owner, ttlSeconds, { kind: "SRV", priority: 0, weight, port, target });
}
