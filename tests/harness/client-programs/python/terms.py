"""The command line and the expected results that all client programs share."""

import argparse


def terms():
    """Parses the cluster address, what to produce, and the optional TLS files and SASL credentials."""
    parser = argparse.ArgumentParser()
    parser.add_argument("bootstrap", help="HOST:PORT, separated by commas")
    parser.add_argument("topic", help="a topic that does not exist yet")
    parser.add_argument("count", type=int, help="how many records")
    parser.add_argument("--truststore", help="PEM: whose certificates are trusted; without it plain text is spoken")
    parser.add_argument("--keystore", help="PEM: the client's own key and certificate")
    parser.add_argument("--mechanism", help="by which to log in; without it nobody does")
    parser.add_argument("--user")
    parser.add_argument("--password")
    parser.add_argument("--token", help="instead of both")
    return parser.parse_args()


def login(asked):
    """Returns the SASL settings that both libraries share, without a token."""
    if not asked.mechanism:
        return {}
    settings = {"sasl_mechanism": asked.mechanism, "security_protocol": "SASL_SSL" if asked.truststore else "SASL_PLAINTEXT"}
    if asked.user:
        settings |= {"sasl_plain_username": asked.user, "sasl_plain_password": asked.password}
    return settings


def values(count):
    """Returns the records to produce."""
    return [f"value {number}".encode() for number in range(count)]


def compare(wrote, read):
    """Reports that every record was consumed exactly once, or exits with an error."""
    if sorted(wrote) != sorted(read):
        raise SystemExit(f"{len(wrote)} records written, {len(read)} read, {len(set(wrote) - set(read))} missing")
    print(f"{len(read)} records equal")
