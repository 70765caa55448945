/** Opens one TCP connection from any network namespace and closes it again, without sending data. */
import { Socket } from "node:net";
import { familyOf } from "../../base/addr/index.ts";
import { openSocket } from "../libc/libc.ts";
import { withinNetns, withNetns } from "../libc/netns.ts";
import type { ProbeOptions, ProbeResult } from "./echo.ts";
import { addressFamily } from "./socket-address.ts";

const stream = 1;

/** A refused connection proves the path, too. @throws KERNEL_NO_NETNS, KERNEL_REFUSED */
export async function tryConnect({
  netns,
  to,
  timeoutMs,
  port,
}: ProbeOptions & { readonly port: number }): Promise<ProbeResult> {
  const open = () => openSocket(addressFamily[familyOf(to)], stream, 0);
  const fd = netns === undefined ? open() : withNetns(netns, (inside) => withinNetns(inside, open));
  const socket = new Socket({ fd });
  const startMs = performance.now();
  const { promise, resolve } = Promise.withResolvers<ProbeResult>();
  const timer = setTimeout(() => resolve({ kind: "silence" }), timeoutMs);
  const tookMs = () => performance.now() - startMs;
  socket.once("connect", () => resolve({ kind: "reply", tookMs: tookMs() }));
  socket.on("error", (error: NodeJS.ErrnoException) =>
    resolve(
      error.code === "ECONNREFUSED"
        ? { kind: "refused", tookMs: tookMs() }
        : { kind: "error", reason: error.code ?? error.message },
    ),
  );
  socket.connect({ host: to, port });
  try {
    return await promise;
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}
