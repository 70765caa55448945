/** `heddle ca`. */
import type { Command } from "commander";
import { define, remote } from "./options.ts";

export function defineCa(program: Command): void {
  const ca = define(
    program,
    "ca",
    "manage the certificate authority (CA) that signs the certificates of servers and nodes",
    "heddle ca show > fabric-ca.pem",
    "heddle ca status",
  );
  remote(
    define(
      ca,
      "show",
      "print the CA certificates (PEM), for example for HTTPS clients",
      "heddle ca show > fabric-ca.pem",
    ),
  ).action(async (options) => (await import("../commands/ca.ts")).show(options));

  remote(
    define(
      ca,
      "status",
      "show the CA and the progress of its rotation (run on a server's host)",
      "heddle ca status",
    ),
  ).action(async (options) => (await import("../commands/ca.ts")).status(options));
  remote(
    define(
      ca,
      "rotate",
      "replace the CA in steps, without disconnecting nodes (run on a server's host)",
      "heddle ca rotate && heddle ca status",
    ),
  ).action(async (options) => (await import("../commands/ca.ts")).rotate(options));
  remote(
    define(
      ca,
      "reset",
      "replace a lost or stolen CA at once, also that of etcd (run on a server's host)",
      "heddle ca reset --force",
    ),
  )
    .option(
      "--force",
      "accept that every agent is disconnected until you restart it with the printed token; required",
    )
    .action(async (options) => (await import("../commands/ca.ts")).reset(options));
}
