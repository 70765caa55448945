/**
 * `heddle render`: prints texts, writes them once, or keeps them up to date until SIGTERM. SIGHUP reads the token and the module again. A reload or check that runs is
 * completed first; a second signal ends the process at once.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { systemClock as clock } from "../../base/clock/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { losslessBytes, losslessText, printableLines, readBytes, readText } from "../../base/files/index.ts";
import { type LogFormat, type LogLevel, openLog, standardError } from "../../daemon/index.ts";
import {
  authorTypes,
  evaluate,
  type Files,
  haproxy,
  nginx,
  type PublishCommands,
  parseFrontends,
  publishFiles,
  publishNginx,
  Renderer,
  type RendererOptions,
  renderLimits,
  UserModule,
} from "../../render/index.ts";
import { connect } from "../connection.ts";
import { duration, type RemoteOptions } from "../options.ts";
import { print } from "../print.ts";

interface RenderFlags extends RemoteOptions {
  readonly service?: readonly string[];
  readonly allowNone?: boolean;
  readonly output?: string;
  readonly check?: string;
  readonly reload?: string;
  readonly quiet: string;
  readonly quietMax: string;
  readonly once?: boolean;
  readonly dryRun?: boolean;
  readonly types?: boolean;
  readonly timeout: string;
  readonly logLevel: LogLevel;
  readonly logFormat?: LogFormat;
}

interface Plan {
  readonly template: RendererOptions["template"];
  readonly output: string | undefined;
  readonly commands: PublishCommands;
}

/** @throws CLI_USAGE, and with --once and --dry-run everything that prevents a rendering */
export async function render(name: string | undefined, flags: RenderFlags): Promise<void> {
  if (flags.types) {
    process.stdout.write(authorTypes());
    return;
  }
  if (name === undefined)
    throw new FabricError("CLI_USAGE", "render: no module; name haproxy, nginx or a TypeScript file");
  const { template, output, commands } = planOf(name, flags);
  const quiet = { minMs: duration("--quiet", flags.quiet), maxMs: duration("--quiet-max", flags.quietMax) };
  const timeoutMs = duration("--timeout", flags.timeout);
  const log = openLog(flags.logLevel, "render", standardError(flags.logFormat));
  const write = (files: Files) => publishFiles(placed(name, files, output), commands);
  const publish = (files: Files) =>
    name === "nginx" && output !== undefined
      ? publishNginx(files[""] ?? "", () => write(files))
      : write(files);
  const options = { name, client: connect(flags), clock, log, quiet, template, publish };
  // Clock timers do not keep a process alive.
  const alive = setInterval(() => undefined, 60_000);
  try {
    if (flags.dryRun) await preview(options, timeoutMs, { ...flags, output });
    else if (flags.once) {
      const { changed, isReloaded } = await new Renderer(options).once(timeoutMs);
      print(flags, { changed, reloaded: isReloaded }, () => summaryOf(changed, isReloaded));
    } else await keepRendering(options, () => connect(flags));
  } finally {
    clearInterval(alive);
  }
}

/** Prints a single text as it is, and several with their paths as tail(1) does. */
async function preview(
  options: RendererOptions,
  timeoutMs: number,
  flags: Pick<RenderFlags, "json"> & Pick<Plan, "output">,
): Promise<void> {
  let files: Files = {};
  const publish = async (rendered: Files) => {
    files = rendered;
    return { changed: [], isReloaded: false };
  };
  await new Renderer({ ...options, publish }).once(timeoutMs);
  const single = files[""];
  if (flags.json)
    print(flags, { files: single === undefined ? files : { [flags.output ?? ""]: single } }, () => "");
  else if (single !== undefined) show(single);
  else
    for (const [path, text] of Object.entries(files))
      show(`==> ${path} <==\n${text}${text.endsWith("\n") ? "" : "\n"}`);
}

/** A terminal must not execute what other people stored in keys and tags. */
function show(text: string): void {
  process.stdout.write(process.stdout.isTTY ? printableLines(text) : losslessBytes(text));
}

async function keepRendering(
  options: RendererOptions,
  reconnect: () => RendererOptions["client"],
): Promise<void> {
  let current = options;
  let round = new AbortController();
  let isStopping = false;
  const stop = () => {
    isStopping = true;
    round.abort();
  };
  process.once("SIGTERM", stop);
  process.once("SIGINT", stop);
  process.on("SIGHUP", () => round.abort());
  while (!isStopping) {
    const renderer = new Renderer(current);
    await renderer.run(round.signal);
    round = new AbortController();
    current = { ...current, last: renderer.last };
    try {
      current = { ...current, client: reconnect() };
    } catch (error) {
      options.log.error({ error }, "reload failed; the previous settings stay in use");
    }
  }
}

/** @throws CLI_USAGE, FILES_READ_FAILED */
function planOf(name: string, flags: RenderFlags): Plan {
  const { service = [], allowNone = false } = flags;
  const isBuiltIn = name === "haproxy" || name === "nginx";
  if (isBuiltIn && service.length === 0)
    throw new FabricError(
      "CLI_USAGE",
      `render ${name}: no service; name one, for example with --service web`,
    );
  if (!isBuiltIn && (service.length > 0 || allowNone))
    throw new FabricError(
      "CLI_USAGE",
      `render ${name}: --service and --allow-none are for haproxy and nginx; a module names its services itself`,
    );
  if (!isBuiltIn) {
    const path = resolve(name);
    if (/\.(?:ctmpl|tmpl|tpl)$/.test(name))
      throw new FabricError(
        "CLI_USAGE",
        `render ${name}: Go templates are not supported; write a TypeScript module (docs/guides/render.md maps the functions)`,
      );
    readText("module", path);
    const template: Plan["template"] = (onEdit) => new UserModule(path, clock, onEdit);
    return { template, output: flags.output, commands: commandsOf(flags) };
  }
  const output =
    flags.output ?? { haproxy: "/etc/haproxy/haproxy.cfg", nginx: "/etc/nginx/conf.d/heddle.conf" }[name];
  const frontends = parseFrontends(service);
  const current = () => currentText(output);
  const module =
    name === "haproxy" ? haproxy(frontends, { allowNone }, current) : nginx(frontends, { allowNone });
  return {
    template: () => ({ evaluate: (data) => evaluate(module, data), close: () => undefined }),
    output,
    commands: commandsOf({
      check: flags.check ?? { haproxy: "haproxy -c -f {}", nginx: "nginx -t" }[name],
      reload: flags.reload ?? `systemctl try-reload-or-restart ${name}`,
    }),
  };
}

/** The file belongs to another program, so it may have any encoding. @throws FILES_READ_FAILED */
function currentText(path: string): string | undefined {
  if (!existsSync(path)) return undefined;
  return losslessText(readBytes("configuration", path, renderLimits.renderedBytesMax));
}

/** An empty command means none. */
function commandsOf({ check, reload }: PublishCommands): PublishCommands {
  return { ...(check && { check }), ...(reload && { reload }) };
}

/** Gives a single text the path of `--output`. @throws CLI_USAGE */
function placed(name: string, files: Files, output: string | undefined): Files {
  const single = files[""];
  if (single !== undefined && output !== undefined) return { [resolve(output)]: single };
  if (single === undefined && output === undefined) return files;
  const cause =
    output === undefined
      ? "it returned one text; name its file with --output, or print it with --dry-run"
      : "it returned several files with their paths; leave out --output";
  throw new FabricError("CLI_USAGE", `render ${name}: ${cause}`);
}

function summaryOf(changed: readonly string[], isReloaded: boolean): string {
  if (changed.length === 0) return isReloaded ? "no file changed; reloaded" : "no file changed";
  return `replaced ${changed.join(", ")}${isReloaded ? "; reloaded" : ""}`;
}
