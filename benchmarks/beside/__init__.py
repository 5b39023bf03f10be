"""Compares the rates of this checkout with those of another installation of raftkafka, in alternating turns."""
