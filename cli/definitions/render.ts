/** `heddle render`. */
import type { Command } from "commander";
import { define, logFormatOption, logLevelOption, remote } from "./options.ts";

export function defineRender(program: Command): void {
  remote(
    define(
      program,
      "render",
      "write configuration files of load balancers and other programs, and keep them up to date",
      "heddle render haproxy --service web",
      "heddle render nginx --service web=80 api=8081",
      'heddle render motd.ts --output /etc/motd --reload "logger new motd"',
      "heddle render site.ts --dry-run",
    ),
  )
    .argument("[module]", "haproxy, nginx, or the path of a TypeScript module")
    .option(
      "--service <name...>",
      "haproxy, nginx: services to publish, as NAME, NAME=PORT or NAME=HOST:PORT (default port: 8080); NAME@DATACENTER reads a linked datacenter",
    )
    .option("--allow-none", "haproxy, nginx: write a service without a healthy instance, too")
    .option(
      "--output <file>",
      "output file (default for haproxy: a section of /etc/haproxy/haproxy.cfg; for nginx: /etc/nginx/conf.d/heddle.conf)",
    )
    .option(
      "--check <command>",
      'command that checks the new files before they replace the old ones; it finds them in their final places, and {} is the path of a single new file (default for haproxy: "haproxy -c -f {}"; for nginx: "nginx -t"; "": none)',
    )
    .option(
      "--reload <command>",
      'command that runs after files were replaced (default for haproxy and nginx: "systemctl try-reload-or-restart NAME"; "": none)',
    )
    .option("--quiet <duration>", "render when nothing has changed for this time", "1s")
    .option("--quiet-max <duration>", "render at the latest this time after a change", "10s")
    .option("--once", "render once and exit")
    .option("--dry-run", "print the files instead of writing them, and exit")
    .option("--timeout <duration>", "with --once and --dry-run: time to wait for missing data", "30s")
    .option("--types", "print the types for modules, and exit; save them as heddle.d.ts")
    .addOption(logLevelOption())
    .addOption(logFormatOption())
    .action(async (module, options) => (await import("../commands/render.ts")).render(module, options));
}
