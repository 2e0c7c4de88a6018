// The styles of the views come later, and so they win.
import "./styles/index.css";
import { render } from "preact";
import { App } from "./shell/App";
import { applyTheme } from "./kit/theme";
import { Session } from "./views/login/Session";

applyTheme();
render(<Session><App /></Session>, document.getElementById("app") ?? document.body);
