/** The tutorial for Compose works as it is written, with Compose and Traefik. */
import { copyFileSync, mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "vitest";
import type { PackagedHost } from "../lab/packaged-hosts.ts";
import { programs } from "../lab/programs.ts";
import { Reader } from "../manual/reader.ts";

const { traefik, "docker-compose": compose } = programs("traefik", "docker-compose");

/** Stands in for the image of Docker Hub. */
const importTraefik = `cp -a /srv/image/. /srv/traefik
tar -C /srv/traefik -c . | docker import --change 'ENTRYPOINT ["/traefik"]' - traefik:v3
rm -r /srv/traefik`;

function setup(machine: PackagedHost): void {
  const install = (program: string, path: string) => {
    mkdirSync(dirname(join(machine.root, path)), { recursive: true });
    copyFileSync(program, join(machine.root, path));
  };
  install(compose, "usr/local/lib/docker/cli-plugins/docker-compose");
  machine.sh("ln -s /srv/busybox/bin/busybox /usr/bin/patch");
  if (machine.host.name !== "host1") return;
  install(traefik, "srv/traefik/traefik");
  machine.sh(importTraefik);
}

test(
  "the commands of compose.md print what it shows",
  () => new Reader().follow("tutorials/compose.md", setup),
  900_000,
);
