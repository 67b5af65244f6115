/** The pins in the recordings of names. */
export const recordedCids = {
  first: 'bafkreiddrcha4m5f4h4ynmujjp7yjkzmcb3ii2ri6xjzx2vclwywurfvvi',
  second: 'bafkreia6gdk7djnpzmzph7xeblwkf4ehiem2ygtnyo3rdcjdf6w7ec7fvu',
  own: 'bafybeiczsscdsbs7ffqz55asqdf3smv6klcw3gofszvwlyarci47bgf354',
};

/** The states of one run of edits, oldest first. */
export const editedCids = [
  'bafybeif4jfuyfiykyv52dsuaf5duf7sqhxk4wzhxuifshaikl4jbosshue',
  'bafybeigafk2rvhbjtqv6er25dqgtqbuisyqjcurl4xoyucktsx4wv6dfyu',
  'bafybeia7k23vpoy4knjdse5np6m7ckb7yexdrocsph5qzemkhu62qx5noi',
  'bafybeicugy2ujit6cic4f232mkni77ebgsycnzv2b6pcsgxk6rurxtaxrm',
  'bafybeigsrqa4eiyawvnvgghx2gkqknoboweqk3wps4psb6zrbyweioaz24',
];
