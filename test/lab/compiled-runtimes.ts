/** Current releases of container runtimes, which Debian 13 lacks. They are compiled from their Go modules. */
import { installedWithGo } from "./compiled-go.ts";

/** Has only the daemon, which works with the shim and the `ctr` of containerd 1. */
export const compiledContainerd = installedWithGo("containerd", [
  "github.com/containerd/containerd/v2/cmd/containerd@v2.3.4",
]);

/**
 * Docker Engine 29.7.2: `dockerd` and `docker-proxy`, which work with Debian's client, containerd and runc. The module calls
 * all its versions beta, and leaves the number of the release to the linker.
 */
export const compiledDocker = installedWithGo("docker", [
  "-ldflags",
  "-s -w -X github.com/moby/moby/v2/dockerversion.Version=29.7.2",
  ...["dockerd", "docker-proxy"].map((name) => `github.com/moby/moby/v2/cmd/${name}@v2.0.0-beta.23`),
]);
