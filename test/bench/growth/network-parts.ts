/** The workloads that need more than the API: WireGuard peers, containers, and a second datacenter. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { newKeyPair } from "../../../overlay/index.ts";
import { run, waitFor } from "../../lab/command.ts";
import { heddle, withDaemon } from "../scale/daemon.ts";
import { viewPauseMs } from "./agent-parts.ts";
import { fieldOf, root, withUp } from "./up.ts";
import type { Part } from "./workload.ts";

export const peers: Part = (measure) =>
  withUp(
    async ({ pid, directory, command }) => {
      command("network", "create", "office", "--pool", "10.92.0.0/16");
      const add = (at: number | string) =>
        root("POST heddle/peers", {
          name: `p${at}`,
          network: "office",
          via: "up",
          publicKey: newKeyPair().publicKey,
        });
      await measure({
        size: 10,
        pids: [pid],
        add,
        single: { add: (round) => add(`new${round}`).then(() => root(`DELETE heddle/peers/pnew${round}`)) },
        whole: { list: () => root("GET heddle/peers") },
      });
      // The gateway's namespace would outlive the agent.
      command("down", "--purge", "--yes", "--data-dir", join(directory, "data"));
    },
    ["--wireguard-go"],
  );

/** Each container has sent a datagram to the first one, so it has a flow. */
export const containers: Part = (measure) =>
  withUp(async ({ pid, directory, command }) => {
    const bin = join(directory, "bin");
    command("network", "create", "bench", "--pool", "10.93.0.0/16");
    command("cni", "install", "--network", "bench", "--bin-dir", bin, "--conf-dir", join(directory, "net.d"));
    const addresses: string[] = [];
    const add = (at: number) => {
      const id = `growth${at}`;
      run(["ip", "netns", "add", id]);
      const env = {
        CNI_COMMAND: "ADD",
        CNI_CONTAINERID: id,
        CNI_NETNS: `/run/netns/${id}`,
        CNI_IFNAME: "eth0",
        CNI_PATH: bin,
      };
      const input = JSON.stringify({ cniVersion: "1.0.0", name: "bench", type: "heddle" });
      const result = execFileSync(join(bin, "heddle"), { env, input, timeout: 60_000, encoding: "utf8" });
      addresses.push(fieldOf(result, "address").replace(/\/.*/, ""));
      run(["ip", "netns", "exec", id, "bash", "-c", `echo >/dev/udp/${addresses[0]}/9`]);
    };
    await measure({
      size: 10,
      pids: [pid, process.pid],
      add,
      single: { trace: () => root("POST heddle/trace", { from: addresses[1], to: addresses[0] }) },
      whole: {
        flows: () => root("GET heddle/flows"),
        network_show: () => command("network", "show", "bench"),
        doctor: () => command("doctor"),
      },
    });
    execFileSync("ip", ["-batch", "-"], {
      input: addresses.map((_, at) => `netns delete growth${at}\n`).join(""),
    });
  });

/** `dc2` exports all its services. The CPU time is that of both datacenters. */
export const federation: Part = (measure) =>
  withUp(({ pid, command }) => {
    const http = "127.0.0.1:9500";
    const grpc = "127.0.0.1:9502";
    return withDaemon(
      ["server", "--datacenter", "dc2", "--http", http, "--grpc", grpc],
      async (other, directory) => {
        const there = (...args: readonly string[]) =>
          run([heddle, ...args, "--run-dir", join(directory, "run")]);
        there("export", "add", "*");
        command(
          "link",
          "add",
          "dc2",
          "--server",
          grpc,
          "--token",
          there("token", "create", "--datacenter", "dc1").trim(),
        );
        const add = async (at: number, Port = 80) => {
          const Service = { ID: `i${at}`, Service: `s${at >> 1}`, Port };
          const body = JSON.stringify({ Node: `n${at % 50}`, Address: "198.18.0.9", Service });
          const response = await fetch(`http://${http}/v1/catalog/register`, { method: "PUT", body });
          if ((await response.text()).trim() !== "true")
            throw new Error(`register in dc2: ${response.status}`);
        };
        const read = () => root("GET health/service/s0?dc=dc2");
        await add(0);
        await waitFor("the link", async () => (await read().catch(() => "")).includes("i0") || undefined);
        await measure({
          size: 150,
          pids: [pid, other],
          add,
          single: { change: (round) => add(0, 1000 + round).then(() => sleep(viewPauseMs)), read },
          whole: { list: () => root("GET catalog/services?dc=dc2") },
        });
      },
    );
  });
