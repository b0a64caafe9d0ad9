// Reads the XML of an object store's responses.

import { parseXml, type XmlDocument, XmlElement, type XmlNode } from '@rgrove/parse-xml';
import { DestinationError } from './destination.ts';

/** Bounds the time of parsing. A page of a listing has 1,000 files, each with up to 30 tags. */
const TAGS_MAX = 100_000;

/** The elements of this name, at any depth. @throws DestinationError */
export function elementsOf(xml: string | XmlElement, name: string): readonly XmlElement[] {
  const found: XmlElement[] = [];
  // It uses no recursion, because a store chooses the depth.
  const rest: XmlNode[] = (typeof xml === 'string' ? documentOf(xml) : xml).children.toReversed();
  for (let node = rest.pop(); node !== undefined; node = rest.pop()) {
    if (!(node instanceof XmlElement)) continue;
    if (node.name === name) found.push(node);
    else for (const child of node.children.toReversed()) rest.push(child);
  }
  return found;
}

/** @throws DestinationError */
export function textsOf(xml: string | XmlElement, name: string): readonly string[] {
  return elementsOf(xml, name).map(({ text }) => text);
}

function documentOf(xml: string): XmlDocument {
  if (xml.split('<', TAGS_MAX + 2).length > TAGS_MAX + 1)
    throw new DestinationError('REFUSED', `the store has answered with more than ${TAGS_MAX} tags`);
  try {
    return parseXml(xml.trimStart(), { ignoreUndefinedEntities: true });
  } catch {
    // The parser's message quotes the response, which can quote the credentials.
    throw new DestinationError('REFUSED', 'the store has answered with XML that cannot be read');
  }
}
