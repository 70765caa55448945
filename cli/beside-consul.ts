/** `--beside-consul` for `up`, `server` and `agent`: completes their flags with the settings of this host's Consul agent. */
import type { Command } from "commander";
import { parseHostPort, printHostPort } from "../daemon/index.ts";
import {
  isMoveFinished,
  isRedirected,
  loadConsulHost,
  replacedUnit,
  spareOffset,
} from "../features/index.ts";
import type { ProcessFlags } from "./options.ts";

type Flags = Readonly<Record<string, unknown>>;

const listeners = ["http", "plainHttp", "https", "dns", "serverHttp", "serverHttps"];

/** Returns the address in a value of the option, whose key in the configuration file may just be `true`. */
export function consulAddressOf(value: unknown): string | undefined {
  return typeof value === "string" && value !== "true" ? value : undefined;
}

/** The clients of a redirected host depend on the move, whatever the configuration says. */
export function isInMove({ besideConsul, dataDir }: ProcessFlags): boolean {
  return Boolean(besideConsul) || isRedirected(dataDir) || replacedUnit(dataDir) !== undefined;
}

/** Returns the function that completes the flags, also at a reload. @throws the errors of `examineConsul` and `followSettings` */
export async function followConsul<T extends ProcessFlags>(
  command: Command,
  first: T,
): Promise<(flags: T) => T> {
  const { examineConsul, followSettings, MoveFiles } = await loadConsulHost();
  const files = new MoveFiles(first.dataDir);
  const consul = isMoveFinished(first.dataDir)
    ? undefined
    : await examineConsul(first.dataDir, consulAddressOf(first.besideConsul));
  const optionOf = (key: string) => command.options.find((option) => option.name() === key);
  const givenIn = (flags: T) => (key: string) => {
    const option = optionOf(key);
    const value = option && (flags as Flags)[option.attributeName()];
    return value === undefined || value === option?.defaultValue ? undefined : [value].flat().join(" ");
  };
  // After the finish the operator may change any setting.
  const followed = (flags: T) =>
    consul ? followSettings(consul.settings, consul.facts, givenIn(flags)) : files.followed();
  const atStart = followed(first);
  consul?.save();
  if (consul) files.write("followed", atStart);
  return (flags) => {
    const all = { ...(flags as Flags) };
    for (const [key, value] of Object.entries(followed(flags))) {
      const option = optionOf(key);
      if (option && value !== undefined && givenIn(flags)(key) === undefined)
        all[option.attributeName()] = option.isBoolean() ? true : option.variadic ? [value].flat() : value;
    }
    for (const name of consul ? listeners.filter((each) => all[each] !== undefined) : []) {
      const spare = (text: unknown) => {
        const { ip, port } = parseHostPort(name, String(text));
        return printHostPort({ ip, port: port + spareOffset });
      };
      const value = all[name];
      all[name] = Array.isArray(value) ? value.map(spare) : spare(value);
    }
    return { ...all, isBesideConsul: consul !== undefined } as unknown as T;
  };
}
