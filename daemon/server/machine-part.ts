/** The part that keeps the copy of a server from starting. A server on the operator's own etcd or Consul has no state to copy. */
import { join } from "node:path";
import { assertOriginalServer, machinePaths, thisMachine, writeMachine } from "../process/machine.ts";
import { serverPart } from "./server-part.ts";

export const machinePart = serverPart({
  name: "machine",
  open({ options: { dataDir, store }, log }) {
    if (store !== `sqlite:${join(dataDir, "store.sqlite")}`) return {};
    const machine = thisMachine();
    assertOriginalServer(dataDir, machine);
    return {
      start() {
        try {
          writeMachine(machinePaths.server(dataDir), machine);
        } catch (error) {
          // A server on a full disk must still start.
          log.warn({ error }, "record the ids of this machine; a copy of it would not be recognized");
        }
      },
    };
  },
});
