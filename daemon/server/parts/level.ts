/** The part that follows the fabric's level. It stands after the part `pools`, which gives a new fabric the top level. */
import { assertMayServeBeside, FabricLevel } from "../fabric-level.ts";
import { serverName } from "../server-identity.ts";
import { serverPart } from "../server-part.ts";
import { registryPart, storePart } from "./state.ts";

export const levelPart = serverPart({
  name: "level",
  needs: { storage: storePart, catalog: registryPart },
  async open({ options, clock, teardown }, { storage: { store, shared }, catalog: { registry } }) {
    const self = options.node ?? serverName();
    const others = () => registry.servers().filter(({ name }) => name !== self);
    if (shared) await assertMayServeBeside(store, clock, others);
    const level = await FabricLevel.open(store, clock);
    teardown.add("level", () => level.close());
    return { value: level };
  },
});
