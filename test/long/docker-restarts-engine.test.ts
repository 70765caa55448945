/** Kills a host's engine at each step of a container's lifecycle, and stops it gracefully at one. */
import { DockerFabric } from "../lab/docker-fabric.ts";
import { restartMatrix } from "../lab/restart-matrix.ts";

const lab = new DockerFabric(2, ["--shutdown-timeout=1"]);
const h1 = lab.host(0);

restartMatrix(lab, {
  "stopped engine": {
    kill: () => lab.engine(h1).stop(),
    start: () => lab.engine(h1).start(),
    step: "the container joins",
  },
  "killed engine": {
    kill: () => lab.engine(h1).killHard(),
    start: () => lab.engine(h1).start(),
  },
});
