/** The workload of a Kubernetes node, against a stand-in for the API server that only lists and watches. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:https";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../lab/command.ts";
import { Authority } from "../../lab/kubernetes/authority.ts";
import { withDirectory } from "../scale/daemon.ts";
import { viewPauseMs } from "./agent-parts.ts";
import { root, withUp } from "./up.ts";
import type { Part } from "./workload.ts";

interface Stored {
  readonly metadata: { readonly name: string; readonly [field: string]: unknown };
  readonly [field: string]: unknown;
}

interface Written {
  readonly status?: unknown;
  readonly reason?: string;
  readonly involvedObject?: { readonly name: string };
}

class ApiServer {
  /** By `RESOURCE/NAME`. */
  readonly #objects = new Map<string, Stored>();
  readonly #watches = new Map<ServerResponse, string>();
  #version = 1;
  /** The reason and the Service of each Event, such as `Synced s1`. */
  readonly reported = new Set<string>();

  put(resource: string, { metadata, ...rest }: Stored): void {
    const common = { namespace: "shop", uid: metadata.name, creationTimestamp: "2020-01-01T00:00:00Z" };
    const object = { ...rest, metadata: { ...common, ...metadata, resourceVersion: `${++this.#version}` } };
    this.#objects.set(`${resource}/${metadata.name}`, object);
    for (const [response, watched] of this.#watches)
      if (watched === resource) response.write(`${JSON.stringify({ type: "MODIFIED", object })}\n`);
  }

  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams } = new URL(request.url ?? "", "https://api");
    const [resource = "", name] = pathname.split("/").toReversed();
    const events = this.#objects
      .entries()
      .flatMap(([key, object]) => (key.startsWith(`${resource}/`) ? [object] : []));
    if (request.method !== "GET") {
      const service = resource === "status" ? this.#objects.get(`services/${name}`) : undefined;
      const { status, reason, involvedObject } = (await json(request)) as Written;
      if (involvedObject) this.reported.add(`${reason} ${involvedObject.name}`);
      if (service) this.put("services", { ...service, status });
      response.end("{}");
    } else if (searchParams.has("watch")) {
      this.#watches.set(
        response.on("close", () => this.#watches.delete(response)),
        resource,
      );
      response.flushHeaders();
      for (const object of events) response.write(`${JSON.stringify({ type: "MODIFIED", object })}\n`);
    } else
      response.end(JSON.stringify({ metadata: { resourceVersion: `${this.#version}` }, items: [...events] }));
  }
}

/** All Services are in the catalog, each tenth has a pod on this node, and each tenth is a LoadBalancer. */
export const kubernetes: Part = (measure) =>
  withDirectory(async (directory) => {
    const authority = new Authority(directory);
    const { certificateFile, keyFile } = authority.issue("api", "/CN=api", ["IP:127.0.0.1"]);
    const api = new ApiServer();
    const keys = { cert: readFileSync(certificateFile), key: readFileSync(keyFile) };
    const server = createServer(keys, (request, response) => void api.answer(request, response));
    await once(server.listen(6443, "127.0.0.1"), "listening");
    const putSlice = (at: number, nodeName: string, port = 80) =>
      api.put("endpointslices", {
        metadata: { name: `s${at}`, labels: { "kubernetes.io/service-name": `s${at}` } },
        ports: [{ name: "http", port }],
        endpoints: [{ addresses: [`198.18.${at >> 7}.${(at & 127) + 1}`], nodeName }],
      });
    const putService = (at: number, annotations = {}) =>
      api.put("services", {
        metadata: { name: `s${at}`, labels: { "heddle.io/sync": "true" }, annotations },
        spec: {
          type: at % 10 === 5 ? "LoadBalancer" : "ClusterIP",
          selector: { app: "a" },
          ports: [{ name: "http", port: 80 }],
          ipFamilies: ["IPv4"],
        },
      });
    const add = async (at: number) => {
      putService(at);
      putSlice(at, at % 10 === 0 ? "up" : "other");
      const isListed = async () =>
        (await root(`GET catalog/service/s${at}-shop`)).includes("shop") || undefined;
      if (at % 100 === 90) await waitFor("the instance of a Service", isListed);
      // The work for new Services must not count for the first operation.
      const reason = at % 10 === 5 ? "AddressAssigned" : at % 100 === 99 && "Synced";
      if (reason) await waitFor("an Event", () => api.reported.has(`${reason} s${at}`) || undefined, 60_000);
    };
    const paused = (change: (round: number) => void) => (round: number) => {
      change(round);
      return sleep(viewPauseMs);
    };
    const single = {
      own_pod: paused((round) => putSlice(0, "up", 1000 + round)),
      other_pod: paused((round) => putSlice(1, "other", 1000 + round)),
      service: paused((round) => putService(2, { "heddle.io/service-tags": `t${round}` })),
      rename: paused((round) => putService(3, { "heddle.io/service-name": `n${round}-shop` })),
    };
    const kubeconfig = authority.kubeconfig("heddle", "https://127.0.0.1:6443", { token: "any" });
    const options = ["--kubernetes", `east=${kubeconfig}`, "--public-range", "192.0.2.128-192.0.2.250"];
    await withUp(({ pid }) => measure({ size: 100, pids: [pid], add, single }), options).finally(() =>
      server.close(),
    );
  });
