/** The part with the client of this node's Docker Engine. Its value is undefined if no engine is followed. */

import { agentPart } from "../../daemon/agent/index.ts";
import { EngineClient } from "./engine/engine-client.ts";

export const enginePart = agentPart({
  name: "Docker Engine",
  open({ options: { docker }, clock, teardown }) {
    const engine = docker === undefined ? undefined : new EngineClient({ socketPath: docker, clock });
    teardown.add("Docker Engine", () => engine?.close());
    return { value: engine, ...(engine && { execInContainer: engine.exec.bind(engine) }) };
  },
});
