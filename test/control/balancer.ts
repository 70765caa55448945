/** A TCP load balancer on loopback, whose connections a test can direct and silence. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { onTestFinished } from "vitest";

export interface Relayed {
  /** Nothing passes while this is true, not even the end of the connection. */
  isSilent: boolean;
  isClosed: boolean;
  bytes: number;
}

export async function balancer(target: string) {
  const state = { address: "", target, connections: [] as Relayed[] };
  const sockets: Socket[] = [];
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: "127.0.0.1", port: Number(state.target.split(":")[1]), noDelay: true });
    const relayed = { isSilent: false, isClosed: false, bytes: 0 };
    state.connections.push(relayed);
    sockets.push(near, far);
    const pass = (from: Socket, to: Socket) => {
      from.on("error", () => undefined);
      from.on("data", (data: Buffer) => {
        relayed.bytes += data.length;
        if (!relayed.isSilent) to.write(data);
      });
      from.on("close", () => {
        relayed.isClosed = true;
        if (!relayed.isSilent) to.end();
      });
    };
    pass(near, far);
    pass(far, near);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  state.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return state;
}
