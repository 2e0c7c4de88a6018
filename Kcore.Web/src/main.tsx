import { render } from "preact";
import { App } from "./shell/App";
import { applyTheme } from "./kit/theme";
import { Session } from "./views/login/Session";
import "./styles/index.css";

applyTheme();
render(<Session><App /></Session>, document.getElementById("app") ?? document.body);
