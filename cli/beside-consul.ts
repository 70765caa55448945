/** `--beside-consul` for `up`, `server` and `agent`: completes their flags with the settings of this host's Consul agent. */
import type { Command } from "commander";
import { parseHostPort, printHostPort } from "../daemon/index.ts";
import { isMoveFinished, loadConsulHost, spareOffset } from "../features/index.ts";
import type { ProcessFlags } from "./options.ts";

type Flags = Readonly<Record<string, unknown>>;

const listeners = ["http", "plainHttp", "https", "dns", "serverHttp", "serverHttps"];

/** Returns the address in a value of the option, whose key in the configuration file may just be `true`. */
export function consulAddressOf(value: unknown): string | undefined {
  return typeof value === "string" && value !== "true" ? value : undefined;
}

/** Returns the function that completes the flags, also at a reload. @throws the errors of `examineConsul` and `followSettings` */
export async function followConsul<T extends ProcessFlags>(
  command: Command,
  first: T,
): Promise<(flags: T) => T> {
  const { examineConsul, followSettings } = await loadConsulHost();
  const consul = await examineConsul(first.dataDir, consulAddressOf(first.besideConsul));
  const optionOf = (key: string) => command.options.find((option) => option.name() === key);
  const isMoving = !isMoveFinished(first.dataDir);
  const complete = (flags: T): T => {
    const values: Flags = flags as Flags;
    const given = (key: string) => {
      const option = optionOf(key);
      const value = option && values[option.attributeName()];
      return value === undefined || value === option?.defaultValue ? undefined : [value].flat().join(" ");
    };
    const all = { ...values };
    for (const [key, value] of Object.entries(followSettings(consul.settings, consul.facts, given))) {
      const option = optionOf(key);
      if (option && value !== undefined) all[option.attributeName()] = option.isBoolean() ? true : value;
    }
    for (const name of isMoving ? listeners.filter((each) => all[each] !== undefined) : []) {
      const { ip, port } = parseHostPort(name, String(all[name]));
      all[name] = printHostPort({ ip, port: port + spareOffset });
    }
    return { ...all, isBesideConsul: isMoving } as unknown as T;
  };
  complete(first);
  consul.save();
  return complete;
}
