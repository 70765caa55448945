/** The key/value store, one folder at a time. A subject that ends with a slash is a folder, unless `?key` is set. */
import { Fragment } from "preact";
import type { KvShape } from "../../../api/index.ts";
import { count } from "../../../base/text/index.ts";
import { href, route } from "../../frame/route.ts";
import { sources } from "../../live/sources.ts";
import { Filter, Heading, matcher, Notice } from "../../widgets/layout.tsx";
import { hiddenKinds, Loaded, RightsNote } from "../../widgets/loaded.tsx";
import { type Column, Table } from "../../widgets/table.tsx";
import { State } from "../../widgets/text.tsx";
import { drafts } from "./drafts.ts";
import { Editor } from "./editor.tsx";
import { History } from "./history.tsx";

export function Keys({ name }: { name: string }) {
  const isFolder = name === "" || (name.endsWith("/") && !("key" in route.value.query));
  return isFolder ? <Folder prefix={name} /> : <Key name={name} />;
}

function Key({ name }: { name: string }) {
  const feed = sources.key(name);
  const draw = (entry?: KvShape) => (
    <>
      <Editor name={name} entry={entry} />
      <History name={name} revision={entry?.modifyRevision ?? 0} />
    </>
  );
  return (
    <>
      <Heading title={<Path name={name} />} />
      <Loaded feed={feed} what="this key" missing={draw()}>
        {draw}
      </Loaded>
    </>
  );
}

function Drafts() {
  const names = [...drafts.all.value.keys()].sort();
  if (names.length === 0) return null;
  return (
    <Notice tone="warn">
      <span class="list">
        <strong>Unsaved changes:</strong>
        {names.map((name) => (
          <a key={name} class="address" href={keyHref(name)}>
            <bdi>{name}</bdi>
          </a>
        ))}
      </span>
    </Notice>
  );
}

function Folder({ prefix }: { prefix: string }) {
  const feed = sources.keys(prefix);
  const names = feed.value.value;
  const matches = matcher(route.value.query["filter"]);
  const hidden = hiddenKinds("key");
  const none = hidden.length > 0 ? "No key is visible here." : "No keys here yet.";
  const create = (form: HTMLFormElement) => {
    location.hash = keyHref(prefix + String(new FormData(form).get("name")));
  };
  return (
    <>
      <Heading title={<Path name={prefix} />} note={names && count(names.length, "entry")}>
        <Filter label="Filter this folder" />
        <form
          class="actions"
          onSubmit={(event) => {
            event.preventDefault();
            create(event.currentTarget);
          }}
        >
          <input
            name="name"
            aria-label="Name of a new key"
            placeholder="Name of a new key"
            autocapitalize="none"
            required
          />
          <button type="submit">Create</button>
        </form>
      </Heading>
      <Drafts />
      <RightsNote kinds={hidden} />
      <Loaded feed={feed} what="keys" missing={<p class="empty">{none}</p>}>
        {(all) => (
          <KeyTable
            names={all.filter((name) => matches([name.slice(prefix.length)]))}
            prefix={prefix}
            empty={all.length === 0 ? none : "No key matches."}
          />
        )}
      </Loaded>
    </>
  );
}

/** `prefix` is left out of the names. */
export function KeyTable({
  names,
  prefix,
  empty,
}: {
  names: readonly string[];
  prefix: string;
  empty: string;
}) {
  const isFolder = (name: string) => name !== prefix && name.endsWith("/");
  const columns: readonly Column<string>[] = [
    {
      title: "Name",
      cell: (name) => (
        <>
          <a class="address" href={isFolder(name) ? href("keys", name) : keyHref(name)}>
            <bdi>{name.slice(prefix.length) || name}</bdi>
          </a>{" "}
          {drafts.all.value.has(name) && <State is="warning">unsaved</State>}
        </>
      ),
      class: "wide",
    },
    {
      title: "Kind",
      cell: (name) => <span class="muted">{isFolder(name) ? "folder" : "key"}</span>,
      class: "optional",
    },
  ];
  const rows = [...names.filter(isFolder), ...names.filter((name) => !isFolder(name))];
  return <Table label="Keys" rows={rows} columns={columns} keyOf={(name) => name} empty={empty} />;
}

function keyHref(key: string): string {
  return href("keys", key, key.endsWith("/") ? { key: "1" } : {});
}

function Path({ name }: { name: string }) {
  const parts = name.match(/[^/]*\/|[^/]+$/g) ?? [];
  if (parts.length === 0) return <>Keys</>;
  return (
    <>
      <a href={href("keys")}>Keys</a>
      {parts.map((part, at) => {
        const prefix = parts.slice(0, at + 1).join("");
        const title = <bdi>{part.replace(/\/$/, "")}</bdi>;
        return (
          <Fragment key={prefix}>
            <span class="muted"> / </span>
            {at === parts.length - 1 ? title : <a href={href("keys", prefix)}>{title}</a>}
          </Fragment>
        );
      })}
    </>
  );
}
