/**
 * The store of a command that opens it directly. Settings that no flag gives come from the configuration file, so that the
 * command reaches the same store as the servers of this host. The file's credentials never go to another engine.
 */
import type { Command } from "commander";
import type { EngineAccess } from "../../store/index.ts";
import { type StoreFlags, storeAccess } from "../options.ts";
import { configFileOf } from "./configured.ts";

export interface ConfiguredStore {
  /** Undefined if neither `--store` nor the file names a store. */
  readonly spec: string | undefined;
  readonly access: EngineAccess;
}

/** @throws FILES_READ_FAILED, CLI_USAGE */
export async function configuredStore(command: Command): Promise<ConfiguredStore> {
  const given = command.opts<StoreFlags & { readonly config?: string }>();
  const file = given.store?.startsWith("sqlite:") ? undefined : await configFileOf(given);
  const flags = { ...given };
  if (file) {
    const isSameEngine = given.store === undefined || engineOf(given.store) === engineOf(file.text("store"));
    for (const option of isSameEngine ? command.options : []) {
      const name = option.attributeName();
      const value = option.name().startsWith("store") ? file.text(option.name()) : undefined;
      if (value !== undefined && (command.getOptionValueSource(name) ?? "default") === "default")
        Object.assign(flags, { [name]: value });
    }
  }
  return { spec: flags.store, access: storeAccess(flags) };
}

function engineOf(spec: string | undefined): string | undefined {
  return spec?.split(":", 1)[0];
}
