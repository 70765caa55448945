/**
 * A device of `wireguard-go`. The program runs in a session of its own, so it survives the agent, and exits when its link
 * is deleted. Its control socket takes lines of `key=value`, with keys in hex.
 *
 * Source: WireGuard's cross-platform configuration protocol (device/uapi.go in wireguard-go).
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { parseCidr, parseZonedIp } from "../../base/addr/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { formatDuration } from "../../base/text/index.ts";
import { answerTimeoutMs } from "../netlink/netlink-socket.ts";
import { refusal } from "../refusal.ts";
import {
  printEndpoint,
  type UdpEndpoint,
  type WireguardChange,
  type WireguardDevice,
  type WireguardPeer,
  type WireguardPeerChange,
  type WireguardState,
  wireguardGoSocket,
} from "./device.ts";

export class UserspaceDevice implements WireguardDevice {
  readonly engine = "wireguard-go";
  readonly #name: string;

  constructor(name: string) {
    this.#name = name;
  }

  /** The first process exits as soon as the link and the socket exist. */
  async create(): Promise<void> {
    const child = spawn("wireguard-go", [this.#name], {
      detached: true,
      cwd: "/",
      // It must not inherit the agent's secrets, nor LOG_LEVEL, with which it keeps the pipe open.
      env: { PATH: process.env["PATH"] },
      stdio: ["ignore", "pipe", "ignore"],
      timeout: answerTimeoutMs,
      killSignal: "SIGKILL",
    });
    const [[status], output] = await Promise.all([once(child, "close"), text(child.stdout)]).catch(
      (cause: Error) => {
        throw new FabricError("KERNEL_WIREGUARD_MISSING", `start wireguard-go: ${cause.message}`, {
          fix: "install it, on Debian with apt install wireguard-go",
          cause,
        });
      },
    );
    if (status === 0) return;
    throw new FabricError(
      "KERNEL_WIREGUARD_GO_FAILED",
      `start wireguard-go: ${output.trim() || "the program failed"}`,
      { fix: "check that /dev/net/tun exists" },
    );
  }

  async read(): Promise<WireguardState> {
    const [own = "", ...peers] = (await this.#ask("get", [])).split(/^(?=public_key=)/m);
    const values = valuesOf(own);
    const [privateKey] = values("private_key").map(base64);
    const port = Number(values("listen_port")[0] ?? 0);
    return { ...(privateKey !== undefined && { privateKey }), port, peers: peers.map(readPeer) };
  }

  async change({ privateKey, port, peers }: WireguardChange): Promise<void> {
    await this.#ask("set", [
      ...(privateKey === undefined ? [] : [`private_key=${hex(privateKey)}`]),
      ...(port === undefined ? [] : [`listen_port=${port}`]),
      ...peers.flatMap(peerLines),
    ]);
  }

  async #ask(verb: "get" | "set", lines: readonly string[]): Promise<string> {
    const socket = connect({ path: wireguardGoSocket(this.#name), timeout: answerTimeoutMs });
    socket.on("timeout", () =>
      socket.destroy(new Error(`no response within ${formatDuration(answerTimeoutMs)}`)),
    );
    socket.end(`${[`${verb}=1`, ...lines].join("\n")}\n\n`);
    const response = await text(socket).catch((cause: Error) => {
      throw this.#failure(cause.message);
    });
    const [, errno] = /^errno=-?(\d+)$/m.exec(response) ?? [];
    if (errno === undefined) throw this.#failure("the response is incomplete");
    if (errno !== "0") throw refusal(`wg ${verb} ${this.#name}`, Number(errno));
    return response;
  }

  #failure(why: string): FabricError {
    return new FabricError(
      "KERNEL_WIREGUARD_GO_FAILED",
      `configure wireguard-go: ${why}; if this lasts, kill that process, and the agent starts a new one`,
    );
  }
}

function peerLines(peer: WireguardPeerChange): string[] {
  const { publicKey, isRemoved, endpoint, keepaliveSeconds, replacesAllowed, allowed = [] } = peer;
  return [
    `public_key=${hex(publicKey)}`,
    ...(isRemoved ? ["remove=true"] : []),
    ...(endpoint ? [`endpoint=${printEndpoint(endpoint)}`] : []),
    ...(keepaliveSeconds === undefined ? [] : [`persistent_keepalive_interval=${keepaliveSeconds}`]),
    ...(replacesAllowed ? ["replace_allowed_ips=true"] : []),
    ...allowed.map((prefix) => `allowed_ip=${prefix}`),
  ];
}

function readPeer(section: string): WireguardPeer {
  const values = valuesOf(section);
  const [endpoint] = values("endpoint").map(readEndpoint);
  const lastHandshakeMs = 1000 * Number(values("last_handshake_time_sec")[0] ?? 0);
  return {
    publicKey: base64(values("public_key")[0] ?? ""),
    ...(endpoint && { endpoint }),
    keepaliveSeconds: Number(values("persistent_keepalive_interval")[0] ?? 0),
    allowed: values("allowed_ip").map((prefix) => parseCidr(prefix)),
    receivedBytes: Number(values("rx_bytes")[0] ?? 0),
    ...(lastHandshakeMs > 0 && { lastHandshakeMs }),
  };
}

function readEndpoint(endpoint: string): UdpEndpoint {
  const [, host = "", port] = /^\[?(.*?)\]?:(\d+)$/.exec(endpoint) ?? [];
  return { ip: parseZonedIp(host).ip, port: Number(port) };
}

/** Returns a function that looks up all values of a key. */
function valuesOf(section: string): (key: string) => string[] {
  const pairs = section.split("\n").map((line) => line.split("="));
  return (key) => pairs.filter(([name]) => name === key).map(([, value = ""]) => value);
}

function hex(key: string): string {
  return Buffer.from(key, "base64").toString("hex");
}

function base64(key: string): string {
  return Buffer.from(key, "hex").toString("base64");
}
