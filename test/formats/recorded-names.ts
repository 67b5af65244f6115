/** The pins in the recordings of names. */
export const recordedCids = {
  first: 'bafkreiddrcha4m5f4h4ynmujjp7yjkzmcb3ii2ri6xjzx2vclwywurfvvi',
  second: 'bafkreia6gdk7djnpzmzph7xeblwkf4ehiem2ygtnyo3rdcjdf6w7ec7fvu',
  own: 'bafybeiczsscdsbs7ffqz55asqdf3smv6klcw3gofszvwlyarci47bgf354',
};
