/** Reads the text, attributes and comments of XML. The names of its elements follow, once each. */
import { addCollapsed, addLine, type TextSink } from '../text-sink.ts';
import { readMarkup } from './markup.ts';

const namesMax = 1000;

export function readXmlText(xml: string, sink: TextSink): void {
  const names = new Set<string>();
  /** The elements and attributes of a drawing are only its geometry. */
  let isDrawing = false;
  readMarkup('xml', xml, {
    open: (name, attributes) => {
      isDrawing ||= name === 'svg' && names.size === 0;
      sink.separate(' ');
      if (isDrawing) return;
      if (names.size < namesMax) names.add(name);
      for (const [key, value] of Object.entries(attributes)) addLine(sink, `${key}: ${value}`);
    },
    close: () => sink.separate('\n'),
    text: (text) => addCollapsed(sink, text),
    comment: (text) => addLine(sink, text.trim()),
  });
  addLine(sink, [...names].join(' '));
}
