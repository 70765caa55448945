/** Entry point of the web page. `cli/bundle/page.ts` builds it, and `api/ui/` serves it. */
import "./style/theme.css";
import "./style/frame.css";
import "./style/content.css";
import { render } from "preact";
import { App } from "./frame/app.tsx";
import { followAddressBar } from "./frame/route.ts";
import { startClock } from "./live/clock.ts";
import { startStream } from "./live/stream.ts";

followAddressBar();
startClock();
startStream();
render(<App />, document.body);
