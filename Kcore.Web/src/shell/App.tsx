import { CircleHelp, Search } from "lucide-preact";
import { useEffect, useErrorBoundary, useRef } from "preact/hooks";
import { connect, lost, status } from "../api/cluster";
import { Button } from "../kit/Button";
import { Dialogs, openDialog } from "../kit/Dialog";
import { Failure, Notices } from "../kit/Failure";
import { Empty, PageHead } from "../kit/Layout";
import { handleRemedies } from "../kit/remedy";
import { route } from "../kit/route";
import { LostConnection } from "../views/login/LostConnection";
import { isForbidden, isIn } from "../views/sections";
import { Finder } from "./Finder";
import { BottomBar, Brand, Sidebar, openManual } from "./Navigation";
import { ENTRIES, PAGES } from "./pages";
import { REMEDIES } from "./remedies";
import { RunningTasks } from "./RunningTasks";

const find = () => openDialog(<Finder />);

function findOnKey(event: KeyboardEvent) {
  // In a console, the key belongs to the guest.
  if (event.key !== "k" || !(event.ctrlKey || event.metaKey) || (event.target as Element).closest(".guest-input")) return;
  event.preventDefault();
  find();
}

/** An error in one view must not take the navigation along. */
function View() {
  const { page, name } = route.value, { list: List, one: One } = Object.hasOwn(PAGES, page) && PAGES[page] || {};
  const [error] = useErrorBoundary(thrown => console.error(thrown)) as [Error | undefined, unknown];
  useEffect(() => { performance.mark("first-view"); }, []);
  if (error) return <><PageHead title="This view has failed" /><Failure error={new Error(error.message)} /></>;
  if (isForbidden(page)) return <><PageHead title="Not allowed" /><Empty title="Your role does not include this view" /></>;
  if (name && One) return <One name={name} />;
  return List ? <List /> : <><PageHead title="Not found" /><Empty title="There is no such view" action={<Button href="#/">Overview</Button>} /></>;
}

export function App() {
  const main = useRef<HTMLElement>(null), { page, name } = route.value;
  useEffect(() => {
    handleRemedies(REMEDIES);
    connect();
    addEventListener("keydown", findOnKey);
    return () => removeEventListener("keydown", findOnKey);
  }, []);
  useEffect(() => {
    document.title = `${name || (ENTRIES.find(entry => isIn(entry, page))?.title ?? "Nodes")} – Kcore`;
    if (!main.current?.contains(document.activeElement)) main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [page, name]);
  return (
    <div class="shell">
      <a class="skip" href="#view" onClick={event => { event.preventDefault(); main.current?.focus(); }}>Skip to the content</a>
      <Sidebar />
      <header class="header">
        <Brand />
        <button type="button" class="find" aria-label="Search VMs, addresses, actions" onClick={find}>
          <Search /><span>Search VMs, addresses, actions</span><kbd aria-hidden="true" data-keys="Ctrl K" />
        </button>
        <RunningTasks />
        <span class="help"><Button kind="plain" icon={CircleHelp} label="Help" onClick={openManual} /></span>
      </header>
      <main id="view" ref={main} tabIndex={-1} class={`stack ${lost.value ? "old" : ""}`}>
        <LostConnection />
        {status.value ? <View key={`${page}/${name}`} /> : !lost.value && <p class="loading" role="status">Loading…</p>}
      </main>
      <BottomBar />
      <Notices />
      <Dialogs />
    </div>
  );
}
