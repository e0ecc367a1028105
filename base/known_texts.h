/* known_texts -- words that one program writes and another recognises. Other releases do both, so they never change. */
#ifndef ORLOP_BASE_KNOWN_TEXTS_H
#define ORLOP_BASE_KNOWN_TEXTS_H

/* In the error of a link in a member's report. */
#define TEXT_TLS_ALERT      "remote error: tls: "
#define TEXT_CLOSED_BY_PEER "closed by the peer"

/* In a client's error (proto/reason.c). strerror() would translate it. */
#define TEXT_CONNECTION_REFUSED "Connection refused"

/* /readyz of a member that waits, before its reason. */
#define TEXT_AUTO_JOIN_WAITS "[-]auto_join failed: "

#endif
