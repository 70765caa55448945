/** Stops the server, the engine and another host's agent at the steps of a container's lifecycle that test/e2e/docker-restarts.test.ts leaves. */
import { DockerFabric } from "../lab/docker-fabric.ts";
import { restartMatrix } from "../lab/restart-matrix.ts";

const lab = new DockerFabric(2, ["--shutdown-timeout=1"]);
const h1 = lab.host(0);
const h2 = lab.host(1);

restartMatrix(lab, {
  "killed server": {
    kill: () => lab.fabric.server.killHard(),
    start: async () => void (await lab.fabric.startServer()),
    steps: [
      "the endpoint is created",
      "the container joins",
      "the container leaves",
      "the endpoint is deleted",
    ],
  },
  "stopped engine": {
    kill: () => lab.engine(h1).stop(),
    start: () => lab.engine(h1).start(),
    steps: [
      "an address is requested",
      "the endpoint is created",
      "the container leaves",
      "the endpoint is deleted",
    ],
  },
  "killed engine": {
    kill: () => lab.engine(h1).killHard(),
    start: () => lab.engine(h1).start(),
    steps: ["an address is requested", "the container joins", "the container leaves"],
  },
  "killed agent of another host": {
    kill: () => lab.fabric.agent(h2).killHard(),
    start: async () => void (await lab.startAgent(h2)),
    steps: [
      "an address is requested",
      "the endpoint is created",
      "the container joins",
      "the container leaves",
      "the endpoint is deleted",
    ],
  },
});
