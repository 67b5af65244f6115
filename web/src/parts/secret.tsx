/** A secret that is shown once, with a button that copies it. */
import type { VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';

export function Secret({ text }: { text: string }): VNode {
  const shown = useRef<HTMLPreElement>(null);
  const [outcome, setOutcome] = useState('');
  async function copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(text);
      setOutcome('Copied.');
    } catch {
      // A page that came over plain HTTP from another machine has no `navigator.clipboard`.
      getSelection()?.selectAllChildren(shown.current as Node);
      setOutcome(document.execCommand('copy') ? 'Copied.' : 'Copy the selected text by hand.');
    }
  }
  return (
    <>
      <pre ref={shown} class="secret">
        {text}
      </pre>
      <div class="buttons">
        <button type="button" onClick={copy}>
          Copy
        </button>
        <span role="status">{outcome}</span>
      </div>
    </>
  );
}
