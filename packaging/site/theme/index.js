/** VitePress's default theme, with the diagrams drawn. Only a page with a diagram loads Mermaid. */
import mermaidUrl from "@mermaid-js/tiny/dist/mermaid.tiny.js?url";
import { inBrowser, onContentUpdated, useData } from "vitepress";
import theme from "vitepress/theme";
import { watch } from "vue";
import "./pages.css";

let drawn = 0;
let loading;

function loadMermaid() {
  return new Promise((onload, onerror) => {
    document.head.append(
      Object.assign(document.createElement("script"), { src: mermaidUrl, onload, onerror }),
    );
  });
}

async function drawDiagrams(isDark) {
  const blocks = document.querySelectorAll(".language-mermaid");
  if (blocks.length === 0) return;
  loading ??= loadMermaid();
  await loading;
  const { mermaid } = window;
  mermaid.initialize({ startOnLoad: false, theme: isDark ? "dark" : "neutral" });
  for (const block of blocks) {
    block.dataset.source ??= block.querySelector("code").textContent;
    block.innerHTML = (await mermaid.render(`diagram-${drawn++}`, block.dataset.source)).svg;
  }
}

// biome-ignore lint/style/noDefaultExport: VitePress expects it.
export default {
  extends: theme,
  setup() {
    if (!inBrowser) return;
    const { isDark } = useData();
    const draw = () => drawDiagrams(isDark.value);
    onContentUpdated(draw);
    watch(isDark, draw);
  },
};
