/** Entry point of the web page. `cli/bundle/page.ts` builds it, and `api/ui/` serves it. */
import "./style/theme.css";
import "./style/frame.css";
import "./style/content.css";
import { render } from "preact";
import { App } from "./frame/app.tsx";
import { followAddressBar } from "./frame/route.ts";
import { keepScrollPosition } from "./frame/scroll.ts";
import { startClock } from "./live/clock.ts";
import { startStream } from "./live/stream.ts";
import { followSignOuts } from "./live/token.ts";
import { guardDrafts } from "./views/keys/drafts.ts";

followSignOuts();
followAddressBar();
keepScrollPosition();
guardDrafts();
startClock();
startStream();
render(<App />, document.body);
