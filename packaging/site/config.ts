/** The configuration of VitePress, which loads this file itself. */
import { anchorOf } from "./pages.ts";
import type { SidebarGroup } from "./sidebar.ts";

interface Settings {
  readonly base: string;
  /** The address of the repository. */
  readonly repository?: string | undefined;
  readonly output: string;
  readonly sidebar: readonly SidebarGroup[];
}

/** The part of markdown-it that is used here. */
interface Markdown {
  readonly renderer: { render(...args: unknown[]): string };
}

export function configOf({ base, repository, output, sidebar }: Settings) {
  return {
    title: "Heddle",
    description: "Container networking and service discovery",
    base,
    outDir: output,
    // Otherwise every page contains the data of the sidebar.
    metaChunk: true,
    // Pages name the addresses of a local agent.
    ignoreDeadLinks: "localhostLinks",
    markdown: {
      anchor: { slugify: anchorOf },
      // Pages are plain Markdown, so braces such as those of `docker inspect` are neither attributes nor templates of Vue.
      attrs: { disable: true },
      config({ renderer }: Markdown) {
        const render = renderer.render.bind(renderer);
        renderer.render = (...args) => `<div v-pre>${render(...args)}</div>`;
      },
    },
    themeConfig: {
      nav: [
        { text: "Manual", link: "/docs/" },
        { text: "Changelog", link: "/CHANGELOG" },
        { text: "Security", link: "/SECURITY" },
        { text: "Contributing", link: "/CONTRIBUTING" },
        ...(repository ? [{ text: "Get the source", link: repository }] : []),
      ],
      sidebar,
      outline: "deep",
      search: { provider: "local", options: { detailedView: true } },
    },
  };
}
