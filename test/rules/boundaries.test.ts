/**
 * Outside data enters a process through sockets, threads and child processes, whose listeners end it if they throw. Each file that
 * opens one therefore uses a guard of base/defects, or stands here with the reason why it needs none.
 */
import { expect, test } from "vitest";
import { productFiles } from "./source-files.ts";

const opens =
  /import \{[^}]*(?<!type )\b(?:createServer|createSocket|connect|request|get|spawn|Socket|Worker|watch)\b[^}]*\} from "node:(?:net|dgram|tls|https?|http2|child_process|worker_threads|fs)"|getBuiltinModule\("node:http"\)/;
const guards = /\bguard(?:Server|Events)\(/;
/** An error there ends only a command. Each run of a check has its own guard (health/probes/probe-scope.ts). */
const elsewhere = /^(?:cli|render|web|health\/probes)\//;

const unguarded: Readonly<Record<string, readonly string[]>> = {
  "its listeners only collect bytes and settle a promise, whose user reads them": [
    "base/http/transport.ts",
    "bgp/bird-process.ts",
    "control/grpc/grpc-client.ts",
    "host/doctor/host-view.ts",
    "kernel/nft/nft-session.ts",
    "kernel/nft/nft.ts",
    "kernel/wireguard/userspace-device.ts",
  ],
  "it only tests whether an address is free or answers": [
    "daemon/agent/standby/part.ts",
    "daemon/process/supported-listener.ts",
    "daemon/server/replication/member/addresses.ts",
    "daemon/server/replication/member/certificates.ts",
    "kernel/packets/connect.ts",
    "features/docker/driver/port-bindings.ts",
    "plugins/unix-socket.ts",
  ],
  "the file that uses its sockets guards them": ["api/http/tls-front.ts"],
  "a process cannot go on without the thread of its store": ["store/sqlite/disk.ts"],
};

test("every file that opens a socket, a thread or a child process guards its listeners, or has a reason", () => {
  const found = productFiles()
    .filter(({ path, text }) => !elsewhere.test(path) && opens.test(text) && !guards.test(text))
    .map(({ path }) => path);
  expect(found.toSorted()).toEqual(Object.values(unguarded).flat().toSorted());
});
