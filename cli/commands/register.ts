/** `heddle service register | deregister`: changes the registrations of this node's agent by definition files or flags. */
import { existsSync } from "node:fs";
import { type FileDefinition, loadDefinitionReader } from "../../api/index.ts";
import { FabricError } from "../../base/errors/index.ts";
import { printable, readText } from "../../base/files/index.ts";
import { connect } from "../connection.ts";
import { keyValues } from "../key-values.ts";
import { type RemoteOptions, wholeNumber } from "../options.ts";
import { print } from "../print.ts";

interface RegisterOptions extends RemoteOptions {
  readonly name?: string;
  readonly id?: string;
  readonly address?: string;
  readonly port?: string;
  readonly tag?: readonly string[];
  readonly meta?: readonly string[];
}

interface Registration {
  readonly kind: FileDefinition["kind"];
  readonly id: string;
  readonly body: object;
  readonly hasSidecar?: boolean;
}

/** Reads all files before the first registration. */
export async function register(files: readonly string[], options: RegisterOptions): Promise<void> {
  const { name, id = name ?? "", address, port, tag = [], meta } = options;
  const hasFlags = [name, options.id, address, port, options.tag, meta].some((value) => value !== undefined);
  if (files.length > 0 ? hasFlags : name === undefined)
    throw new FabricError(
      "CLI_USAGE",
      "register a service: give definition files, or --name and other flags",
    );
  const ofFlags = (): Registration => ({
    kind: "service",
    id,
    body: {
      id,
      name,
      tags: tag,
      meta: keyValues("--meta", meta),
      ...(address !== undefined && { address }),
      ...(port !== undefined && { port: wholeNumber("--port", port, 0, 65_535) }),
    },
  });
  const given = files.length > 0 ? (await Promise.all(files.map(read))).flat() : [ofFlags()];
  // A check may belong to a service that is defined after it.
  const registrations = given.toSorted((a, b) => Number(a.kind === "check") - Number(b.kind === "check"));
  if (registrations.length === 0) throw definesNothing(files);
  const meshed = registrations.filter(({ hasSidecar }) => hasSidecar);
  if (meshed.length > 0)
    throw new FabricError("API_UNSUPPORTED", `register ${named(meshed)}: Heddle has no sidecars`, {
      fix: "remove connect.sidecar_service, and register your proxy as a separate service",
    });
  const client = connect(options);
  for (const { kind, body } of registrations) {
    const { headers } = await client.send("PUT", `/v1/agent/${kind}/register`, JSON.stringify(body));
    const warning = headers["x-heddle-warning"];
    if (warning) process.stderr.write(`heddle: ${printable(String(warning))}\n`);
  }
  const registered = registrations.map((one) => ({ kind: one.kind, id: one.id }));
  print(options, { registered }, () => `registered ${named(registered)}`);
}

export async function deregister(services: readonly string[], options: RemoteOptions): Promise<void> {
  const each = services.map(async (service) =>
    /\.(?:json|hcl)$/i.test(service) && existsSync(service)
      ? (await read(service)).map(({ kind, id }) => ({ kind, id }))
      : [{ kind: "service" as const, id: service }],
  );
  const removed = (await Promise.all(each)).flat();
  if (removed.length === 0) throw definesNothing(services);
  const client = connect(options);
  for (const { kind, id } of removed) {
    const done = await client.find("PUT", `/v1/agent/${kind}/deregister/${encodeURIComponent(id)}`);
    // A check goes with its service.
    if (!done && kind === "service")
      throw new FabricError(
        "CLI_NOT_FOUND",
        `deregister service ${JSON.stringify(id)}: this node has none with that ID; \`heddle service ls\` lists the IDs`,
      );
  }
  print(options, { deregistered: removed }, () => `deregistered ${named(removed)}`);
}

function named(registrations: readonly Pick<Registration, "kind" | "id">[]): string {
  return registrations.map(({ kind, id }) => `${kind} ${printable(id)}`).join(", ");
}

/** @throws FILES_READ_FAILED */
async function read(path: string): Promise<readonly Registration[]> {
  const { readDefinitions } = await loadDefinitionReader();
  const { definitions, errors, settings } = readDefinitions(path, readText("", path));
  const [error] = errors;
  if (error) throw error;
  if (settings.length > 0)
    process.stderr.write(`heddle: ${printable(path)}: ignored settings of Consul: ${settings.join(", ")}\n`);
  return definitions.map((definition) => ({
    kind: definition.kind,
    id: idOf(definition),
    body: definition.body,
    hasSidecar: definition.kind === "service" && definition.hasSidecar,
  }));
}

function definesNothing(paths: readonly string[]): FabricError {
  return new FabricError(
    "FILES_READ_FAILED",
    `read ${paths.join(", ")}: it defines nothing; write for example {"service": {"name": "web", "port": 80}}`,
  );
}

function idOf(definition: FileDefinition): string {
  const { id, name = "" } = definition.kind === "service" ? definition.service : definition.check;
  return id || name;
}
