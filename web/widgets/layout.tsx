/** The skeleton of a view: its heading, sections, lists of facts, notices and filters. */
import type { ComponentChildren } from "preact";
import { formatNumber } from "../../base/text/index.ts";
import { route, setFilter } from "../frame/route.ts";
import type { Tone } from "./text.tsx";

interface TitledProps {
  readonly title: ComponentChildren;
  /** Stands beside the title. */
  readonly note?: ComponentChildren;
  readonly children?: ComponentChildren;
}

/** `children` are the view's filters and actions. */
export function Heading({ title, note, children }: TitledProps) {
  return (
    <div class="heading">
      <h1>{title}</h1>
      {note && <span class="muted">{note}</span>}
      {children && <div class="actions">{children}</div>}
    </div>
  );
}

export function Section({ title, note, actions, children }: TitledProps & { actions?: ComponentChildren }) {
  return (
    <section>
      <div class="heading">
        <h2>{title}</h2>
        {note && <span class="muted">{note}</span>}
        {actions && <div class="actions">{actions}</div>}
      </div>
      {children}
    </section>
  );
}

/** Facts without a value are left out. */
export function Facts({ facts }: { facts: Readonly<Record<string, ComponentChildren>> }) {
  const known = Object.entries(facts).filter(([, value]) => value || value === 0);
  return (
    <dl class="facts">
      {known.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Notice({ tone, children }: { tone: Tone; children: ComponentChildren }) {
  return (
    <div class={`notice ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      {children}
    </div>
  );
}

/** A text filter whose value is part of the page's address. */
export function Filter({ label, name = "filter" }: { label: string; name?: string }) {
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      spellcheck={false}
      autocapitalize="none"
      value={route.value.query[name] ?? ""}
      onInput={({ currentTarget }) => setFilter({ [name]: currentTarget.value })}
    />
  );
}

/** Returns a test for whether each word of the filter occurs in one of a row's texts. */
export function matcher(filter = ""): (texts: readonly (string | undefined)[]) => boolean {
  const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
  return (texts) => words.every((word) => texts.some((text) => text?.toLowerCase().includes(word)));
}

interface Choice {
  /** "" is the default. */
  readonly value: string;
  readonly title: string;
  readonly count?: number;
}

/** A choice whose value is part of the page's address. */
export function Choices({ name, choices }: { name: string; choices: readonly Choice[] }) {
  const chosen = route.value.query[name] ?? "";
  return (
    <div class="choices">
      {choices.map(({ value, title, count }) => (
        <button
          key={value}
          type="button"
          aria-pressed={value === chosen}
          onClick={() => setFilter({ [name]: value })}
        >
          {title}
          {count !== undefined && <span class="muted"> {formatNumber(count)}</span>}
        </button>
      ))}
    </div>
  );
}
