// Buttons that change the cluster. Each asks for confirmation, and then calls the API.

import { may, read, write, needsAdminToken, tenantScope } from "./api.js";
import { h } from "./dom.js";
import { count, number, plural } from "./words.js";

const dialog = document.getElementById("confirm"), notice = document.getElementById("notice");
const mostRedriven = 1000; // one page of ListDead, so that the count is known
export const name = (text) => h("b", {}, h("bdi", {}, text));

let asking = null, fading = 0;

// dismiss closes any open confirmation dialog, and clears the last result.
export function dismiss() {
  dialog.close();
  clearTimeout(fading);
  tell("");
}

// tell shows a result in the notice. An open tenant dialog makes the rest of the page inert, so the notice moves into it.
function tell(text) {
  const top = document.querySelector("#tenant[open]") ?? document.body;
  if (notice.parentNode !== top) top.append(notice);
  notice.textContent = text;
}

// button returns an action button, or false if the user may not call the method. `prepare` returns the confirmation's `question`,
// as paragraphs, and `run`, which acts and returns a result message. It may also return input `fields`, and `ifUnknown`, the
// advice to show if the call's outcome is unknown.
export function button(method, label, subject, prepare, category) {
  // With a key, a refresh never turns the button under the pointer into its neighbour. Pause and Resume share one, and so the focus.
  const key = `${method.replace("Resume", "Pause")} ${subject}`;
  return !needsAdminToken() && may(method, category) && h("button", {
    type: "button", class: "chip action", "data-key": key, "aria-label": `${label} ${subject}`, onclick: () => confirm(`${label} ${subject}`, prepare),
  }, label);
}

async function confirm(title, prepare) {
  const body = h("div", {}, h("p", {}, "Loading…")), error = h("p", { class: "bad", role: "alert" });
  const yes = h("button", { type: "submit", class: "primary", disabled: true }, "Confirm");
  const back = h("button", { type: "button", class: "chip", autofocus: true, onclick: () => dialog.close() }, "Back");
  const form = h("form", {}, h("h2", { id: "confirm-title" }, title, "?"), body, error, h("div", { class: "buttons" }, back, yes));
  dismiss();
  asking = yes;
  dialog.replaceChildren(form);
  dialog.showModal();
  try {
    const { question, run, fields = [], ifUnknown = "The change may have been made: check before you try again." } = await prepare();
    body.replaceChildren(...question.filter(Boolean).map((words) => h("p", {}, words)), ...fields.map((field) => field.element));
    yes.disabled = false;
    body.querySelector("input, select")?.focus();
    body.querySelector("input")?.select();
    form.onsubmit = async (event) => {
      event.preventDefault();
      yes.disabled = true; // stays disabled after most failures, because the call may have been applied
      error.textContent = "";
      try {
        tell(await run());
        fading = setTimeout(() => notice.replaceChildren(), 15000);
        if (asking === yes) dialog.close();
      } catch (failure) {
        const unknown = failure.status === 0 || failure.status === 409 || failure.status >= 500;
        const text = failure.message + (unknown ? ". " + ifUnknown : "");
        if (asking === yes && dialog.open) error.textContent = text;
        else tell(`${title} failed: ${text}`);
        // A value that was refused changed nothing, and can be corrected.
        yes.disabled = !(fields.length > 0 && (failure instanceof RangeError || failure.status === 400));
        if (!form.contains(document.activeElement) || document.activeElement === yes) (yes.disabled ? back : body.querySelector("input, select")).focus();
      }
      document.dispatchEvent(new Event("acted"));
    };
  } catch (failure) {
    body.replaceChildren();
    error.textContent = failure.message;
  }
}

// pauseButton pauses or resumes a target: {tenant}, {lane}, {bucket} or {group: {tenant, group}}.
export function pauseButton(pool, target, paused) {
  const [kind, id] = Object.entries(target)[0], subject = `${kind} ${id.group ?? id}`;
  const method = paused ? "PolicyService/Resume" : "PolicyService/Pause";
  const what = [kind, " ", name(id.group ?? id), id.tenant && [" of tenant ", name(id.tenant)], " in pool ", name(pool)];
  return button(method, (paused ? "Resume" : "Pause") + (target.group ? " group" : ""), target.group?.group ?? subject, () => ({
    question: paused ? [["Grants start again for ", what, "."], (target.bucket || target.tenant) && "This also ends a pause after a provider’s 429."]
      : [["Nothing is granted for ", what, " until it is resumed."], "Running work continues, and queued jobs keep their places."],
    async run() {
      await write(method, { pool, ...target });
      return `${paused ? "Resumed" : "Paused"} ${subject}.`;
    },
  }));
}

export function cancelButton(pool, { tenant, key, category, every, cadence, died_at }) {
  const method = "DueWorkService/Unschedule";
  return button(method, "Cancel", "job " + key, () => ({
    question: [["Job ", name(key), " of tenant ", name(tenant), " is removed from pool ", name(pool), ". This cannot be undone."],
      (every || cadence) && "It is a recurring job, and will not run again. Its dead runs are removed too.",
      died_at ? "It is dead, and can then no longer be redriven." : "If it is running, its worker learns of this at its next renewal and keeps the slot until it stops."],
    async run() {
      const { was_claimed } = await write(method, { pool, tenant, key });
      return `Cancelled job ${key}.` + (was_claimed ? " A worker has it, and may still finish it." : "");
    },
  }), category ?? "");
}

export function runNowButton(pool, { tenant, key, category, every, cadence }) {
  const method = "DueWorkService/RunNow";
  return button(method, "Run now", "job " + key, () => ({
    question: [["Job ", name(key), " of tenant ", name(tenant), " in pool ", name(pool), " becomes due now. It still waits for its limits and for a worker."],
      every && "It keeps its schedule.", cadence && "Its cadence continues from this run."],
    async run() {
      const { running } = await write(method, { pool, tenant, key });
      return running ? `Job ${key} is already running.` : `Job ${key} is due now.`;
    },
  }), category ?? "");
}

const revoking = "PolicyService/RevokePermits";
const afterRevoking = "Slots and locks are free at once, and a job spends an attempt. The worker may keep working until its next renewal.";

// revokeButton revokes a permit. It accepts a running job or a listed permit.
export function revokeButton(pool, { fence, tenant, key, entry, worker_id }) {
  const job = key ?? entry;
  return button(revoking, "Revoke", job ? "the permit of " + job : "permit " + fence, () => ({
    question: [["Permit ", name(fence), " of tenant ", name(tenant), worker_id && [", held by ", name(worker_id), ","], " expires now."],
      afterRevoking, "Jobs that were claimed in one batch share a permit, and all lose it."],
    async run() {
      return number((await write(revoking, { pool, fence })).revoked) ? `Revoked permit ${fence}.` : `Permit ${fence} had already ended.`;
    },
  }));
}

export function revokeWorkerButton(pool, worker_id) {
  return Boolean(worker_id) && !tenantScope() && button(revoking, "Revoke worker", worker_id, () => ({
    question: [["Every permit that ", name(worker_id), " holds in pool ", name(pool), " expires now."], afterRevoking],
    async run() {
      const { revoked, more } = await write(revoking, { pool, worker_id });
      return `Revoked ${plural(revoked, "permit")}.` + (more ? " The worker has more: revoke again." : "");
    },
  }));
}

// redriveButton requeues (redrives) the dead runs of one job. Only a recurring job has several. The filter includes what
// they have in common, so that it leaves out the runs that a filtered list does not show.
export function redriveButton(pool, runs) {
  const [{ tenant, key }] = runs, common = (read) => runs.every((e) => read(e) === read(runs[0])) ? read(runs[0]) : undefined;
  const [label, subject] = runs.length > 1 ? [`Redrive all ${count(runs.length)} runs`, "of job " + key] : ["Redrive", "job " + key];
  return button("DueWorkService/Redrive", label, subject, async () => {
    const filter = {
      tenant, key_prefix: key, exact_key: true, lane: common((e) => e.lane),
      outcome: common((e) => e.history.at(-1).outcome), failure_code: common((e) => e.history.at(-1).failure_code),
    };
    const found = await matching(pool, filter);
    if (found.entries.length === 0) throw new Error("This job is no longer dead.");
    return redrive(pool, filter, found);
  });
}

// redriveAllButtons returns a button that redrives the jobs shown. If the list is `paged`, so that more jobs may match, it adds a
// button for every page.
export function redriveAllButtons(pool, filter, entries, paged) {
  const whole = () => redrive(pool, filter, { entries });
  return [
    button("DueWorkService/Redrive", "Redrive all", "jobs shown", paged ? () => ({ ...whole(), run: () => redriveEach(pool, filter, entries) }) : whole),
    paged && redrivePagesButton(pool, filter),
  ];
}

async function redriveEach(pool, filter, entries) {
  let done = 0;
  for (const { tenant, key } of entries) done += await redriveOldest(pool, { ...filter, tenant, key_prefix: key, exact_key: true }, 1);
  return `Redrove ${plural(done, "job")}.`;
}

async function redriveOldest(pool, filter, most) {
  let done = 0, page_token = "";
  do {
    const response = await write("DueWorkService/Redrive", { pool, filter, limit: most - done, page_token });
    done += number(response.redriven);
    page_token = response.next_page_token;
  } while (page_token && done < most);
  return done;
}

function redrivePagesButton(pool, filter) {
  return button("DueWorkService/Redrive", "Redrive every page", "of matching jobs", async () => {
    const found = await matching(pool, filter);
    if (found.entries.length === 0) throw new Error("No dead jobs match.");
    return redrive(pool, filter, found, found.more && `Over ${count(mostRedriven)} jobs match, and those dead the longest go first. For all of them, use admitctl dead redrive.`);
  });
}

async function matching(pool, filter) {
  const { entries = [], next_page_token } = await read("DueWorkService/ListDead", { pool, filter, page_size: mostRedriven });
  return { entries, more: Boolean(next_page_token) };
}

const identity = (e) => `${e.tenant} ${e.key} ${e.died_at}`;

// redrive never exceeds the confirmed count. Jobs are redriven in the order in which they died, so a job that dies after the
// confirmation was shown is left alone, unless older ones have left the list meanwhile.
function redrive(pool, filter, { entries, more }, warning) {
  const keys = entries.slice(0, 10).map((e, i) => [i > 0 && ", ", name(e.key)]);
  return {
    question: [warning, [plural(entries.length, "dead job"), filter.group && [" in group ", name(filter.group)], filter.tenant && [" of tenant ", name(filter.tenant)],
      " in pool ", name(pool), " will run again, with attempts reset",
      !more && [": ", keys, entries.length > keys.length && ` and ${count(entries.length - keys.length)} more`], "."],
      (more || entries.some((e) => e.deadline_at)) && "A redriven job loses its deadline, and runs however late it is."],
    async run() {
      const still = new Set((await matching(pool, filter)).entries.map(identity));
      if (!more && !entries.every((e) => still.has(identity(e)))) throw new Error("The matching dead jobs have changed, so nothing was redriven. Go back and try again.");
      return `Redrove ${plural(await redriveOldest(pool, filter, entries.length), "job")}.`;
    },
  };
}
