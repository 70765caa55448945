/**
 * Decides which labels and variables of a container may ask for a service, and which labels make it a peer of policies. Pure.
 *
 * Always holds: only the user who starts a container registers a service, and the author of its image never does. An engine
 * shows both parties' settings as one list, so a setting counts as the image's if the image has it with the same value.
 */
import { hash } from "node:crypto";
import * as z from "zod";
import { someOf } from "../../../base/text/index.ts";
import { type ContainerFacts, environmentOf } from "./facts.ts";
import { isIgnored, readFields, unknownCheckOf } from "./fields.ts";
import { isRouted } from "./traefik-labels.ts";

type Settings = Pick<ContainerFacts, "labels" | "environment">;
type Container = Settings & Pick<ContainerFacts, "name" | "fromImage">;

export interface RequestRules {
  /** True if Registrator's variables count. */
  readonly readsVariables: boolean;
  readonly readsTraefik: boolean;
}

/** With this label, the user adopts the settings of the image (`true`), or declines them (`false`). */
export const fromImageLabel = "heddle.from-image";

const requestNames = { labels: /^(?:heddle\.|SERVICE_|traefik\.)/i, environment: /^SERVICE_/ };
/** Such a setting only takes a service away. */
const ignoreName = /[._]ignore$/i;
const kinds = ["labels", "environment"] as const;

/** A variable may be a secret, so only its digest is kept. */
function digestOf(kind: keyof Settings, name: string, value: string): string {
  return hash("sha256", JSON.stringify([kind, name, value]), "base64").slice(0, 16);
}

/** Returns a digest of each label, and of each variable that concerns services. */
export function requestDigests(settings: Settings): readonly string[] {
  return kinds.flatMap((kind) =>
    Object.entries(settings[kind]).flatMap(([name, value]) =>
      kind === "labels" || requestNames[kind].test(name) ? digestOf(kind, name, value) : [],
    ),
  );
}

const imageShape = z.object({
  Config: z
    .object({ Labels: z.record(z.string(), z.string()).nullish(), Env: z.array(z.string()).nullish() })
    .nullish(),
});

/** Returns undefined if the engine no longer has the image. */
export function readImage(inspection: unknown): Settings | undefined {
  const image = imageShape.safeParse(inspection).data;
  return image && { labels: image.Config?.Labels ?? {}, environment: environmentOf(image.Config?.Env ?? []) };
}

/** Returns the container without the settings that may not ask for a service. */
export function asRequested<Facts extends Container>(facts: Facts, readsVariables: boolean): Facts {
  const isBrought = (kind: keyof Settings, name: string, value: string) =>
    facts.fromImage?.includes(digestOf(kind, name, value)) ?? false;
  const adopts = facts.labels[fromImageLabel] === "true" && !isBrought("labels", fromImageLabel, "true");
  const counts = (kind: keyof Settings, name: string, value: string) => {
    if (!requestNames[kind].test(name) || ignoreName.test(name)) return true;
    return (kind === "labels" || readsVariables) && (adopts || !isBrought(kind, name, value));
  };
  const kept = (kind: keyof Settings) =>
    Object.fromEntries(Object.entries(facts[kind]).filter(([name, value]) => counts(kind, name, value)));
  return { ...facts, labels: kept("labels"), environment: kept("environment") };
}

/** Compose gives these to the images that it builds, and again to each container. */
const composeBuilt = /^com\.docker\.compose\.(project|service|version)$/;
/** Compose and podman-compose give these only to containers. */
const composeStarted = ["com.docker.compose.config-hash", "com.docker.compose.container-number"];

/** Returns the labels that the user who started the container has set or adopted. */
export function ownLabelsOf({
  labels,
  fromImage = [],
}: Pick<Container, "labels" | "fromImage">): Settings["labels"] {
  const all = Object.entries(labels);
  const own = Object.fromEntries(
    all.filter(([name, value]) => !fromImage.includes(digestOf("labels", name, value))),
  );
  if (own[fromImageLabel] === "true") return { ...labels };
  const isOfCompose = composeStarted.some((name) => name in own);
  return { ...own, ...Object.fromEntries(all.filter(([name]) => isOfCompose && composeBuilt.test(name))) };
}

/** The names of the containers whose services lack a setting, by the cause. */
export interface IgnoredRequests {
  readonly variables: readonly string[];
  readonly images: readonly string[];
  readonly checks: readonly string[];
}

/** Returns the services that the settings ask for, as a text to compare; "" for none. */
function effectOf(facts: Settings, { readsTraefik }: RequestRules): string {
  const { common, byPort, isNamed } = readFields(facts.labels, facts.environment);
  const routes = readsTraefik && isRouted(facts);
  if (isIgnored(common) || !(isNamed || routes)) return "";
  const traefik = routes ? Object.keys(facts.labels).filter((name) => /^traefik\./i.test(name)) : [];
  return JSON.stringify([[...common].sort(), [...byPort].map(([port, own]) => [port, [...own]]), traefik]);
}

/** Returns true if the user asks for a service that the image's settings would change, and has not said whether they count. */
export function isUndecided(facts: Container, rules: RequestRules): boolean {
  if (facts.labels[fromImageLabel] === "false") return false;
  const effect = (each: Container) => effectOf(asRequested(each, rules.readsVariables), rules);
  const own = effect(facts);
  return own !== "" && own !== effect({ ...facts, fromImage: [] });
}

/** Returns the variable with the only check of a service, if that variable does not count. */
export function droppedCheckOf(facts: Container, requested: Settings): string | undefined {
  const { common, byPort, isNamed } = readFields(requested.labels, requested.environment);
  const hasCheck = [common, ...byPort.values()].some((own) =>
    own.keys().some((key) => key.startsWith("check.")),
  );
  if (!isNamed || hasCheck || facts.labels[fromImageLabel] === "false") return undefined;
  return Object.keys(facts.environment).find(
    (name) => /^SERVICE_(\d+_)?CHECK_(HTTPS?|TCP|SCRIPT|TTL)$/.test(name) && !(name in requested.environment),
  );
}

export function ignoredRequests(all: readonly Container[], rules: RequestRules): IgnoredRequests {
  const differing = (one: (facts: Container) => Settings, other: (facts: Container) => Settings) =>
    all
      .filter((facts) => effectOf(one(facts), rules) !== effectOf(other(facts), rules))
      .map(({ name }) => name);
  const fieldsOf = ({ labels, environment }: Settings) => readFields(labels, environment);
  const withVariables = (facts: Container) => asRequested(facts, true);
  return {
    variables: differing((facts) => asRequested(facts, rules.readsVariables), withVariables).sort(),
    images: differing(withVariables, (facts) => facts).sort(),
    checks: all.flatMap((facts) =>
      unknownCheckOf(fieldsOf(asRequested(facts, rules.readsVariables))) ? facts.name : [],
    ),
  };
}

/** Returns the end of a status row. An image may have such settings for its own purposes, so they are no problem. */
export function describeIgnored({ variables, images }: IgnoredRequests): string {
  return [
    variables.length > 0 && `; the SERVICE_ variables of ${someOf(variables)} need --registrator-variables`,
    images.length > 0 &&
      `; the settings in the images of ${someOf(images)} need the label ${fromImageLabel}=true`,
  ]
    .filter(Boolean)
    .join("");
}
