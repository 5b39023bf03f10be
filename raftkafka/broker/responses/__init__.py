"""Responses that a handler cannot give at once, or gives only for a part of a request."""
