/**
 * Takes a stack through a rolling update, scaling, a drained node and a second deployment, and returns what its clients see.
 * It knows nothing about the network, so the same code runs on an overlay (test/vm/overlay-stacks.ts) and on Heddle.
 *
 * Each page has two words: the deployment whose data it shows, and the task that served it. A client sends one request at a
 * time, and never retries. Polling avoids Docker's command line, because each process is slow in the virtual machine.
 */
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { type Background, waitFor } from "../../lab/command.ts";
import type { Host } from "../../lab/host.ts";
import type { Deployer, StackFile } from "./deployer.ts";

export interface Observation {
  /** The deployments that have answered. */
  readonly answers: readonly string[];
  /** The number of tasks that share the requests at the end of the step. */
  readonly tasks: number;
  /** The number of addresses per name at the end of the step. */
  readonly addresses: Readonly<Record<string, number>>;
  /** The names that still have the addresses of the first step. */
  readonly unchanged: readonly string[];
  readonly sent: number;
  readonly lost: number;
}

/** By step. */
export type Observations = Readonly<Record<string, Observation>>;

interface Shape {
  /** The service with two replicas that the steps change. */
  readonly backend: string;
  readonly updateOrders: readonly string[];
  /** A service with a task on the manager. That task looks up the names, and sends the requests unless `isPublished`. */
  readonly caller?: string;
  readonly names: readonly string[];
  readonly isPublished?: true;
  /** A script that prints one line per request. */
  readonly request: string;
  readonly pauseSeconds: number;
}

const lookUp = (name: string) => `busybox nslookup -type=a ${name} | busybox sed -n 's/^Address: //p'`;
const fetchPage = (target: string) => `echo $(busybox timeout 5 busybox wget -qO- ${target})`;

const shapes = {
  proxy: {
    backend: "api",
    updateOrders: ["stop-first", "start-first"],
    caller: "nginx",
    names: ["api", "tasks.api"],
    isPublished: true,
    request: fetchPage("http://$MANAGER:$PORT/"),
    pauseSeconds: 0.1,
  },
  peers: {
    backend: "member",
    updateOrders: ["stop-first"],
    caller: "monitor",
    names: ["member", "tasks.member"],
    request: `all=$(${lookUp("member")}); [ -n "$all" ] || echo; for each in $all; do ${fetchPage("http://$each/")}; done`,
    pauseSeconds: 0.2,
  },
  votes: {
    backend: "vote",
    updateOrders: ["stop-first"],
    caller: "worker",
    names: ["vote", "tasks.vote", "redis", "cache", "cache.example.org"],
    request: fetchPage("http://vote/"),
    pauseSeconds: 0.2,
  },
  routed: {
    backend: "web",
    updateOrders: ["start-first"],
    names: [],
    isPublished: true,
    request: fetchPage('--header "Host: $STAGE.example" http://$MANAGER/'),
    pauseSeconds: 0.1,
  },
  blog: {
    backend: "app",
    updateOrders: ["start-first"],
    caller: "cron",
    names: ["app", "tasks.app", "db", "tasks.db"],
    request: fetchPage("http://app/"),
    pauseSeconds: 0.4,
  },
} as const satisfies Record<string, Shape>;

export type StackName = keyof typeof shapes;
export const stackNames = Object.keys(shapes) as StackName[];

/** A step ends when this many requests in a row were answered, and all replicas have served some of them. */
const steadyRequests = 12;
/** After this time, a step ends with whatever its client sees. Traefik's Swarm provider reads the tasks every 15 s. */
const steadyWaitMs = 90_000;
/** Without it, the questions about tasks would take a quarter of the virtual machine's time. */
const pollPauseMs = 150;
const ports = { prod: "8081", test: "8082" } as const;

interface Task {
  readonly ID: string;
  readonly NodeID: string;
  readonly Status: { readonly State: string; readonly ContainerStatus?: { readonly PID: number } };
}

export interface Site {
  readonly deployer: Deployer;
  /** The host of the clients of published ports. */
  readonly outside: Host;
  readonly onStep?: (title: string, seen: Observation) => void;
}

/** Needs a Swarm of a manager and a worker, and leaves the deployments running. */
export async function observe(site: Site, name: StackName, file: StackFile): Promise<Observations> {
  const { lab } = site.deployer;
  const shape: Shape = shapes[name];
  const docker = (...args: readonly string[]) => lab.docker(lab.manager, ...args);
  const worker = lab.nodeId(lab.host(1));
  const prod = new Deployment(site, name, "prod");
  const test = new Deployment(site, name, "test");
  const backend = `${prod.stack}_${shape.backend}`;
  const backends = () => prod.running(shape.backend);
  const seen: Record<string, Observation> = {};
  const step = async (title: string, replicas: number, isGone: (task: Task) => boolean = () => false) => {
    await lab.until(`the tasks after "${title}"`, async () => {
      const tasks = await backends();
      return tasks.length === replicas && !tasks.some(isGone);
    });
    seen[title] = await prod.observe(replicas);
    site.onStep?.(title, seen[title]);
  };
  try {
    await prod.start(file);
    await step("first deployment", 2);
    for (const order of shape.updateOrders) {
      const before = new Set((await backends()).map(({ ID }) => ID));
      docker("service", "update", "-d", "--no-resolve-image", "--force", `--update-order=${order}`, backend);
      await step(`update, ${order}`, 2, ({ ID }) => before.has(ID));
    }
    for (const replicas of [3, 2]) {
      docker("service", "scale", "-d", `${backend}=${replicas}`);
      await step(`scale to ${replicas}`, replicas);
    }
    const isOnWorker = ({ NodeID }: Task) => NodeID === worker;
    if (!(await backends()).some(isOnWorker))
      throw new Error(`the worker has no task of ${backend} to drain`);
    docker("node", "update", "--availability=drain", worker);
    await step("drain", 2, isOnWorker);
    docker("node", "update", "--availability=active", worker);
    await test.start(file);
    seen["second deployment"] = await test.observe(2);
    await step("beside the second deployment", 2);
    return seen;
  } finally {
    await Promise.all([prod.stopClient(), test.stopClient()]);
  }
}

/** One deployment of a file, with its client. */
class Deployment {
  readonly stack: string;
  readonly #site: Site;
  readonly #shape: Shape;
  readonly #variables: Readonly<Record<string, string>>;
  #managerId: string | undefined;
  #client: Background | undefined;
  /** The number of requests that belong to earlier steps. */
  #counted = 0;
  #firstAddresses: ReadonlyMap<string, readonly string[]> | undefined;

  constructor(site: Site, name: StackName, stage: keyof typeof ports) {
    this.stack = `${name}-${stage}`;
    this.#site = site;
    this.#shape = shapes[name];
    this.#variables = { STAGE: stage, PORT: ports[stage], MANAGER: site.deployer.lab.manager.address };
  }

  async start(file: StackFile): Promise<void> {
    const { deployer, outside } = this.#site;
    const { isPublished, request, pauseSeconds } = this.#shape;
    deployer.deploy(file, this.stack, this.#variables);
    const loop = ["/bin/busybox", "sh", "-c", `while :; do ${request}; busybox sleep ${pauseSeconds}; done`];
    this.#client = outside.start(
      [...(isPublished ? [] : await this.#enterCaller()), ...loop],
      this.#variables,
    );
    await deployer.lab
      .until(`an answer of ${this.stack}`, () => this.#pages().some(Boolean))
      .catch((error: unknown) => {
        throw new Error(`${String(error)}\n${this.#client?.stderr.slice(-500)}`);
      });
    this.#counted = this.#pages().findIndex(Boolean);
  }

  /** Ends a step. */
  async observe(replicas: number): Promise<Observation> {
    const changedAt = this.#pages().length;
    const latest = () => this.#pages().slice(changedAt).slice(-steadyRequests);
    const countTasks = () => new Set(latest().flatMap((page) => page?.task ?? [])).size;
    let tasks = 0;
    const isSteady = () => {
      tasks = countTasks();
      return tasks === replicas && latest().filter(Boolean).length === steadyRequests;
    };
    await waitFor("steady answers", isSteady, steadyWaitMs).catch(() => undefined);
    const addresses = await this.#addresses();
    this.#firstAddresses ??= addresses;
    const first = this.#firstAddresses;
    const pages = this.#pages().slice(this.#counted);
    this.#counted += pages.length;
    return {
      answers: [...new Set(pages.flatMap((page) => page?.stage ?? []))].toSorted(),
      tasks,
      addresses: Object.fromEntries([...addresses].map(([name, all]) => [name, all.length])),
      // A new task may get the address of an old one, so the names of the changing tasks say nothing here.
      unchanged: [...addresses]
        .filter(([name, all]) => all.length === 1 && all.join() === first.get(name)?.join())
        .map(([name]) => name),
      sent: pages.length,
      lost: pages.filter((page) => !page).length,
    };
  }

  async running(service: string, node?: string): Promise<Task[]> {
    await sleep(pollPauseMs);
    const { lab } = this.#site.deployer;
    const filters = { service: [`${this.stack}_${service}`], ...(node && { node: [node] }) };
    const path = `/tasks?filters=${encodeURIComponent(JSON.stringify(filters))}`;
    const request = get({ socketPath: lab.engine(lab.manager).socketPath, path, agent: false });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    return ((await json(response)) as Task[]).filter(({ Status }) => Status.State === "running");
  }

  async stopClient(): Promise<void> {
    await this.#client?.killHard();
  }

  /** Returns one entry per request, which is undefined for a lost one. */
  #pages() {
    const lines = this.#client?.stdout.split("\n").slice(0, -1) ?? [];
    return lines.map((line) => {
      const [, stage, task] = /^(\w+) (\w+)$/.exec(line) ?? [];
      return stage && task ? { stage, task } : undefined;
    });
  }

  async #addresses(): Promise<Map<string, string[]>> {
    const { names } = this.#shape;
    if (names.length === 0) return new Map();
    const script = names.map((name) => `echo $(${lookUp(name)})`).join("\n");
    const lines = this.#site.outside
      .run([...(await this.#enterCaller()), "/bin/sh", "-c", script])
      .split("\n");
    return new Map(names.map((name, at) => [name, lines[at]?.split(" ").filter(Boolean) ?? []]));
  }

  /** Returns a command prefix that runs a program with the network and the files of the caller's task. */
  async #enterCaller(): Promise<string[]> {
    const { lab } = this.#site.deployer;
    const { caller = "" } = this.#shape;
    this.#managerId ??= lab.nodeId(lab.manager);
    const pid = await lab.until(
      `a task of ${caller}`,
      async () => (await this.running(caller, this.#managerId))[0]?.Status.ContainerStatus?.PID,
    );
    return ["nsenter", `--target=${pid}`, "--net", "--mount", "--root", "--wd"];
  }
}
