/** The search box of the header. The key `/` moves to it from anywhere. */
import { useLayoutEffect, useRef } from "preact/hooks";
import { href, route, visit } from "./route.ts";

export function SearchBox() {
  const input = useRef<HTMLInputElement>(null);
  const { view, query } = route.value;
  const searched = view === "search" ? (query["q"] ?? "") : "";
  useLayoutEffect(() => {
    if (input.current) input.current.value = searched;
  }, [searched]);
  useLayoutEffect(() => {
    const jump = (event: KeyboardEvent) => {
      const isTyping = event.target instanceof Element && event.target.matches("input, textarea");
      if (event.key !== "/" || isTyping || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      input.current?.focus();
      input.current?.select();
    };
    addEventListener("keydown", jump);
    return () => removeEventListener("keydown", jump);
  }, []);
  return (
    <search>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          const q = input.current?.value.trim() ?? "";
          if (q !== "") visit(href("search", "", { q }));
        }}
      >
        <input
          ref={input}
          type="search"
          aria-label="Search"
          aria-keyshortcuts="/"
          placeholder="Explain a name, an address or a key"
          spellcheck={false}
          autocapitalize="none"
          maxLength={1024}
        />
        <kbd>/</kbd>
      </form>
    </search>
  );
}
